//go:build scenarios

package policycases

import (
	"bytes"
	"io"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// testPast: only the verb history reads the past, and what a policy denies in the present stays denied there.
func (c *cluster) testPast(t *testing.T) {
	ctx := t.Context()
	clients := c.setUp(t, "past", Case{
		Policy: policy(
			allow(everybody, "s3:GetObject", "BUCKET/*"),
			deny(everybody, "s3:GetObject", "BUCKET/secret/*"),
			deny(everybody, "s3:GetObject", "BUCKET/*", when("StringEquals", "s3:ExistingObjectTag/class", `"secret"`)),
		),
		Keys: []Key{own, {Name: "manager", Allow: "configure:BUCKET"}, {Name: "historian", Allow: "history,write:BUCKET"}, {Name: "pruner", Allow: "purge:BUCKET"}},
	})
	names := []string{"open", "secret/a", "tagged"}
	for _, name := range names {
		must(t, errorOf(c.operator.Put(ctx, "past", name, bytes.NewReader(oneBlock(9)), client.WithTags(client.Tags{"class": map[bool]string{true: "secret"}[name == "tagged"]}))))
	}
	wantKind(t, "a snapshot without configure", errorOf(clients["own"].CreateSnapshot(ctx, "past", "before")), protocol.Unauthorized)
	s, err := clients["manager"].CreateSnapshot(ctx, "past", "before")
	must(t, err)
	must(t, errorOf(c.operator.DeleteBatch(ctx, "past", names)))

	read := func(who, name string) error {
		r, err := clients[who].Get(ctx, "past", name, client.At(s.At))
		if err != nil {
			return err
		}
		defer r.Close()
		return errorOf(io.Copy(io.Discard, r))
	}
	list := func(who string) (err error) {
		for _, err = range clients[who].List(ctx, "past", client.At(s.At)) {
		}
		return err
	}
	restore := func(who, name string) error {
		return errorOf(clients[who].Copy(ctx, client.Source{Bucket: "past", Name: name, At: s.At}, "past", "copy"))
	}
	wantKind(t, "a read without history", read("own", "open"), protocol.Unauthorized)
	wantKind(t, "a listing without history", list("own"), protocol.Unauthorized)
	wantKind(t, "a copy without history", restore("own", "open"), protocol.Unauthorized)
	must(t, read("historian", "open"))
	must(t, list("historian"))
	must(t, restore("historian", "open"))
	for _, name := range names[1:] {
		wantKind(t, "a read of "+name, read("historian", name), protocol.Unauthorized)
		wantKind(t, "a copy of "+name, restore("historian", name), protocol.Unauthorized)
	}
	for _, who := range []string{"own", "manager", "historian"} {
		wantKind(t, "the end of a snapshot by "+who, errorOf(clients[who].DeleteSnapshot(ctx, "past", "before")), protocol.Unauthorized)
	}
	must(t, errorOf(clients["pruner"].DeleteSnapshot(ctx, "past", "before")))
}
