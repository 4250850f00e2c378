package state_test

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// tokenVerbs are the commands about join tokens. The first word is the token's id, padded to its
// size.
func (s *scenario) tokenVerbs() map[string]func(*arguments) *record.Command {
	secret := func(a *arguments) []byte { return fmt.Appendf(nil, "%-32s", a.text("secret")) }
	return map[string]func(*arguments) *record.Command{
		"token": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_PutJoinToken{PutJoinToken: &record.PutJoinToken{
				Id: tokenID(a), Role: a.text("role"), SecretHash: secret(a), KeepMs: a.number("keep", 1000), Uses: uint32(a.number("uses", 1)),
			}}}
		},
		"join": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_UseJoinToken{UseJoinToken: &record.UseJoinToken{
				Id: tokenID(a), SecretHash: secret(a), Key: fmt.Appendf(nil, "%-16s", a.text("key")),
			}}}
		},
		"revoke-certificate": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_RevokeCertificate{RevokeCertificate: &pb.CertificateRevokeRequest{Id: idOf(a.word(0))}}}
		},
		"replace-authority": func(a *arguments) *record.Command {
			q := &record.ReplaceAuthority{KeepOld: a.text("keep") == "old", LogInAgain: a.text("login") == "again"}
			for _, word := range a.words {
				q.Certificates = append(q.Certificates, []byte(word))
			}
			q.Issuer = q.Certificates[0]
			a.words = nil
			if _, given := a.get("if"); given {
				q.IfVersion = s.versionArgument(a, "if")
			}
			return &record.Command{Body: &record.Command_ReplaceAuthority{ReplaceAuthority: q}}
		},
		"drop-old-authority": func(a *arguments) *record.Command {
			q := &record.DropOldAuthority{IfVersion: s.versionArgument(a, "if"), Members: a.list("members")}
			for _, node := range a.list("nodes") {
				q.Nodes = append(q.Nodes, uint32(node[0]-'0'))
			}
			return &record.Command{Body: &record.Command_DropOldAuthority{DropOldAuthority: q}}
		},
		"recovery-key": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_PutRecoveryKey{PutRecoveryKey: &record.RecoveryKey{
				PublicKey: fmt.Appendf(nil, "%-32s", a.text("public")), Name: a.word(0),
			}}}
		},
		"revoke": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_RemoveJoinToken{RemoveJoinToken: &record.RemoveJoinToken{Id: tokenID(a)}}}
		},
	}
}

func tokenID(a *arguments) []byte { return fmt.Appendf(nil, "%-8s", a.word(0)) }

// listAuthorities is the verb "authorities".
func (s *scenario) listAuthorities() string {
	row, err := state.Authorities(s.m.table)
	if err != nil {
		return err.Error() + "\n"
	}
	return fmt.Sprintf("%s at %s, keep old: %v\n", row.Certificates, versionText(row.Version), row.KeepOld)
}

// listTokens is the verb "tokens".
func (s *scenario) listTokens() string {
	tokens, err := state.JoinTokens(s.m.table)
	if err != nil {
		return err.Error() + "\n"
	}
	var out strings.Builder
	for _, t := range tokens {
		fmt.Fprintf(&out, "%s %s used %d of %d\n", strings.TrimSpace(string(t.ID)), t.Role, len(t.Keys), t.Uses)
	}
	return out.String()
}
