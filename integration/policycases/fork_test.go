package policycases

import (
	"bytes"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// testFork: a fork takes what a copy of the whole bucket and a new bucket take. It gets around neither the verb history nor a Deny.
func (c *cluster) testFork(t *testing.T) {
	ctx := t.Context()
	clients := c.setUp(t, "origin", Case{Keys: []Key{
		{Name: "writer", Allow: "read,list,write:*"},
		{Name: "historian", Allow: "all,history:*"},
		{Name: "reader", Allow: "read,list:*"},
		{Name: "blind", Allow: "list,write:*"},
		{Name: "tenant", Owner: "eve", Allow: "all:*"},
	}})
	for _, bucket := range []string{"origin", "origin-implicit"} {
		must(t, errorOf(c.operator.Put(ctx, bucket, "secret/a", bytes.NewReader(oneBlock(11)))))
	}
	s, err := c.operator.CreateSnapshot(ctx, "origin", "before")
	must(t, err)
	fork := func(who, source, name string, how client.Fork) error {
		job, err := clients[who].ForkBucket(ctx, source, name, how)
		if err != nil {
			return err
		}
		return errorOf(clients[who].WaitFork(ctx, job, nil))
	}
	setPolicy := func(statement string) {
		policy := client.PolicySetting(`{"Version":"2012-10-17","Statement":[` + statement + `]}`)
		must(t, errorOf(c.operator.SetBucket(ctx, "origin", client.BucketChange{Settings: &client.Settings{policy}})))
	}
	for _, who := range []string{"reader", "blind", "tenant"} {
		wantKind(t, "a fork by the "+who, fork(who, "origin", "origin-refused", client.Fork{}), protocol.Unauthorized)
	}
	wantKind(t, "a fork of the past without history", fork("writer", "origin", "origin-refused", client.Fork{At: s.At}), protocol.Unauthorized)
	wantKind(t, "a fork for another owner", fork("historian", "origin", "origin-refused", client.Fork{Owner: "eve"}), protocol.Unauthorized)
	wantKind(t, "an adoption without all", fork("writer", "origin-implicit", "origin-refused", client.Fork{}), protocol.Unauthorized)
	must(t, fork("writer", "origin", "origin-now", client.Fork{}))
	must(t, fork("historian", "origin", "origin-then", client.Fork{At: s.At}))
	must(t, fork("historian", "origin-implicit", "origin-adopted", client.Fork{}))

	setPolicy(`{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::eve:root"},"Action":["s3:GetObject","s3:ListBucket"],"Resource":["arn:aws:s3:::origin","arn:aws:s3:::origin/*"]}`)
	must(t, fork("tenant", "origin", "origin-of-eve", client.Fork{}))
	must(t, errorOf(clients["tenant"].Stat(ctx, "origin-of-eve", "secret/a")))
	wantKind(t, "a read of another tenant's fork", errorOf(clients["reader"].Stat(ctx, "origin-of-eve", "secret/a")), protocol.Unauthorized)

	setPolicy(`{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::origin/secret/*"}`)
	wantKind(t, "a fork against a Deny", fork("historian", "origin", "origin-refused", client.Fork{}), protocol.Unauthorized)
	wantKind(t, "a fork of the past against a Deny", fork("historian", "origin", "origin-refused", client.Fork{At: s.At}), protocol.Unauthorized)
}
