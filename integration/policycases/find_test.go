//go:build scenarios

package policycases

import (
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// testSearches: a search shows no name that a listing would not, and no tag that a lookup would not.
func (c *cluster) testSearches(t *testing.T) {
	red := client.Tags{"color": "red"}
	clients := c.setUp(t, "searches", Case{
		Objects: []Object{{Name: "open/a", Tags: red}, {Name: "secret/b", Tags: red}},
		Keys: []Key{
			own,
			{Name: "part", Allow: "all:BUCKET/open/"},
			{Name: "lister", Allow: "list:BUCKET"},
			{Name: "reader", Allow: "read:BUCKET"},
			{Name: "denied", Allow: "all:*"},
			{Name: "stranger", Owner: "visitor", Allow: "all:*"},
		},
		Policy: policy(deny(named("KEY-denied"), "s3:GetObjectTagging", "BUCKET/secret/*")),
	})
	const refused = "refused"
	for _, s := range []struct {
		who, prefix string
		tags        client.Tags
		want        string
	}{
		{"own", "", red, "open/a 1, secret/b 1, "},
		{"part", "open/", red, "open/a 1, "},
		{"part", "", red, refused},
		{"part", "", nil, refused},
		{"lister", "", nil, "open/a 0, secret/b 0, "},
		{"lister", "", red, refused},
		{"reader", "", red, refused},
		{"denied", "", red, refused},
		{"denied", "open/", red, "open/a 1, "},
		{"stranger", "", nil, refused},
	} {
		got := ""
		for o, err := range clients[s.who].Find(t.Context(), "searches", client.Query{Tags: s.tags}, client.WithPrefix(s.prefix)) {
			if err != nil {
				wantKind(t, s.who, err, protocol.Unauthorized)
				got += refused
			} else {
				got += fmt.Sprintf("%s %d, ", o.Name, len(o.Tags))
			}
		}
		if got != s.want {
			t.Errorf("%s, prefix %q, tags %v: got %q, want %q", s.who, s.prefix, s.tags, got, s.want)
		}
	}
}
