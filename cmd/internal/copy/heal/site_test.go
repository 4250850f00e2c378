//go:build scenarios

package heal

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// newSite starts a cluster whose blockservers ask for passes. open returns a client with a new key.
func newSite(t *testing.T) (site *bed, open func(...*pb.Grant) *client.Client) {
	ca, dir := trusttest.New(t), t.TempDir()
	writeFile(t, filepath.Join(dir, "meta-1", "ashlar-secrets.key"), bytes.Repeat([]byte("s"), 32))
	site = newBed(t, 1, ashlartest.WithDir(dir), func(c *embedded.Config) { c.MetaTLS, c.BlockTLS = ca.Issue(trust.Meta), ca.Issue(trust.Block) })
	return site, func(grants ...*pb.Grant) *client.Client {
		made, err := admin.New(site.c).CreateKey(t.Context(), &pb.KeyCreateRequest{Grants: grants})
		must(t, err)
		key, err := access.NewKey(made.GetKey().GetId(), made.GetSecret())
		must(t, err)
		return site.Open(client.Config{TLS: ca.Issue(trust.Client), Key: key})
	}
}

func TestTheOtherSiteMendsWithinTheRightsOfItsKey(t *testing.T) {
	t.Parallel()
	b, ctx := newBed(t, 3), t.Context()
	site, open := newSite(t)
	contents := map[string][]byte{}
	var lost []protocol.Hash
	for i, name := range []string{"same", "recut", "renamed", "renamed and recut", "older", "trashed", "in a snapshot", "secret"} {
		contents[name] = b.newContent(blockSize + 5000 + i)
		b.put("docs", name, contents[name])
		lost = append(lost, b.hashesOf("docs", name)...)
	}
	site.createBucket("docs", client.BucketChange{Versioning: client.VersioningEnabled})
	site.createBucket("bin", client.BucketChange{TrashKeep: new(time.Hour)})
	site.createBucket("shot", client.BucketChange{})
	site.put("docs", "same", contents["same"])
	site.put("docs", "recut", contents["recut"], client.WithBlockSize(7000))
	site.put("docs", "longer", slices.Concat(contents["renamed"][:blockSize], b.newContent(9000)))
	site.put("moved", "rest", contents["renamed"][blockSize:])
	site.put("moved", "x", contents["renamed and recut"], client.WithBlockSize(7000))
	site.put("docs", "older", contents["older"])
	site.put("docs", "older", b.newContent(2*blockSize))
	site.put("bin", "x", contents["trashed"])
	must(t, site.c.Delete(ctx, "bin", "x"))
	site.put("shot", "x", contents["in a snapshot"])
	_, err := site.c.CreateSnapshot(ctx, "shot", "before")
	must(t, err)
	must(t, site.c.Delete(ctx, "shot", "x"))
	site.put("private", "x", contents["secret"])
	b.lose(lost...)

	grants := func(verbs access.Verbs) (list []*pb.Grant) {
		for _, bucket := range []string{"docs", "moved", "bin", "shot"} {
			list = append(list, &pb.Grant{Verbs: uint32(verbs), Bucket: bucket})
		}
		return list
	}
	r := b.heal(Config{Site: open(grants(access.Read | access.List)...)})
	if want := []string{"object docs/in a snapshot", "object docs/secret", "object docs/trashed"}; !slices.Equal(namesOf(r.Damaged), want) || !strings.Contains(strings.Join(r.Notes, ""), "more rights") {
		t.Fatalf("with read and list: %+v", r)
	}
	r = b.heal(Config{Site: open(grants(access.Read | access.List | access.History)...)})
	if !slices.Equal(namesOf(r.Damaged), []string{"object docs/secret"}) {
		t.Fatalf("with history: %+v", r)
	}
	b.healAll(Config{Site: site.c}, map[string]uint64{"site": 2})
	b.expectStrength(3, lost...)
	for name, content := range contents {
		b.expectContent("docs", name, content)
	}
}
