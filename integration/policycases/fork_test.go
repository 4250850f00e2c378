//go:build scenarios

package policycases

import (
	"bytes"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// testFork: a fork takes what a copy of the whole bucket and a new bucket take. It gets around neither the verb history nor a Deny.
func (c *cluster) testFork(t *testing.T) {
	ctx := t.Context()
	clients := c.setUp(t, "origin", Case{Keys: []Key{
		{Name: "writer", Allow: "read,list,write:*"},
		{Name: "historian", Allow: "all,history:*"},
		{Name: "reader", Allow: "read,list:*"},
		{Name: "blind", Allow: "list,write:*"},
		{Name: "archivist", Allow: "history,write:*"},
		{Name: "purger", Allow: "purge:origin"},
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
	wantKind(t, "a fork of the past without the right to read tags", fork("archivist", "origin", "origin-refused", client.Fork{At: s.At}), protocol.Unauthorized)
	wantKind(t, "a fork for another owner", fork("historian", "origin", "origin-refused", client.Fork{Owner: "eve"}), protocol.Unauthorized)
	wantKind(t, "an adoption without all", fork("writer", "origin-implicit", "origin-refused", client.Fork{}), protocol.Unauthorized)
	wantKind(t, "a fork of no bucket", fork("writer", "origin-missing", "origin-refused", client.Fork{}), protocol.NoSuchBucket)
	must(t, fork("writer", "origin", "origin-now", client.Fork{}))
	must(t, fork("historian", "origin", "origin-then", client.Fork{At: s.At}))
	must(t, fork("historian", "origin-implicit", "origin-adopted", client.Fork{}))

	allowTenant := func(objects, actions string) {
		setPolicy(`{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::eve:root"},"Action":[` + actions + `],"Resource":["arn:aws:s3:::origin","arn:aws:s3:::origin/` + objects + `"]}`)
	}
	const reads = `"s3:GetObject","s3:GetObjectTagging","s3:ListBucket"`
	allowTenant("*", `"s3:GetObject","s3:ListBucket"`)
	wantKind(t, "a fork without the right to read tags", fork("tenant", "origin", "origin-refused", client.Fork{}), protocol.Unauthorized)
	allowTenant("public/*", reads)
	wantKind(t, "a fork with the right to read a folder", fork("tenant", "origin", "origin-refused", client.Fork{}), protocol.Unauthorized)
	allowTenant("*", reads)
	wantKind(t, "a tenant's fork of the past", fork("tenant", "origin", "origin-refused", client.Fork{At: s.At}), protocol.Unauthorized)
	must(t, fork("tenant", "origin", "origin-of-eve", client.Fork{}))
	must(t, errorOf(clients["tenant"].Stat(ctx, "origin-of-eve", "secret/a")))
	wantKind(t, "a read of another tenant's fork", errorOf(clients["reader"].Stat(ctx, "origin-of-eve", "secret/a")), protocol.Unauthorized)
	c.testCancelOfFork(t, clients)

	setPolicy(`{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::origin/secret/*"}`)
	wantKind(t, "a fork against a Deny", fork("historian", "origin", "origin-refused", client.Fork{}), protocol.Unauthorized)
	wantKind(t, "a fork of the past against a Deny", fork("historian", "origin", "origin-refused", client.Fork{At: s.At}), protocol.Unauthorized)
}

// testCancelOfFork: a tenant's fork keeps a snapshot in a bucket that it only reads. Who may delete snapshots there gets rid
// of it. The jobs wait, because their names ask for more copies and none are made.
func (c *cluster) testCancelOfFork(t *testing.T, clients map[string]*client.Client) {
	ctx := t.Context()
	const redundancy = 1 << 1
	must(t, c.operator.Ask(ctx, protocol.PathWorkSet, &pb.WorkSetRequest{Pause: redundancy}, &pb.WorkSetAnswer{}))
	defer func() {
		must(t, c.operator.Ask(ctx, protocol.PathWorkSet, &pb.WorkSetRequest{Resume: redundancy}, &pb.WorkSetAnswer{}))
	}()
	must(t, errorOf(c.operator.SetBucket(ctx, "origin", client.BucketChange{Redundancy: new(1), AcceptLessRedundancy: true})))
	must(t, errorOf(c.operator.Put(ctx, "origin", "single", bytes.NewReader(oneBlock(211)))))
	for _, who := range []string{"purger", "tenant"} {
		name := "origin-until-" + who
		must(t, errorOf(c.operator.SetBucket(ctx, name, client.BucketChange{Redundancy: new(3)})))
		job, err := clients["tenant"].ForkBucket(ctx, "origin", name, client.Fork{})
		must(t, err)
		id := protocol.PrefixJobID(protocol.JobFork, job)
		wantKind(t, "a cancel by a reader", admin.New(clients["reader"]).CancelJob(ctx, id), protocol.NotFound)
		if seen, err := clients["purger"].CopyJobs(ctx, true); err != nil || len(seen) > 0 {
			t.Errorf("the purger sees %v: %v", seen, err)
		}
		must(t, admin.New(clients[who]).CancelJob(ctx, id))
		wantKind(t, "the end of the fork", errorOf(clients["tenant"].WaitFork(ctx, job, nil)), protocol.Canceled)
		wantKind(t, "its snapshot", errorOf(c.operator.Snapshot(ctx, "origin", id)), protocol.NotFound)
	}
}
