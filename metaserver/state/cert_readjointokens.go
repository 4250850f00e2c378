package state

import "github.com/ashlar/ashlar/metaserver/state/record"

// JoinToken is a join token and its id.
type JoinToken struct {
	ID []byte
	*record.JoinToken
}

// JoinTokens returns all join tokens by id, also those that have ended and are not deleted yet.
func JoinTokens(r Reader) ([]JoinToken, error) {
	var out []JoinToken
	err := scanRows(r, []byte{tableJoinTokens}, func(key []byte, t *record.JoinToken) bool {
		out = append(out, JoinToken{append([]byte(nil), key[1:]...), t})
		return true
	})
	return out, err
}
