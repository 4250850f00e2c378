//go:build scenarios

package policycases

import (
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

func (c *cluster) setStatements(t *testing.T, bucket, statements string) {
	t.Helper()
	policy := client.PolicySetting(`{"Statement":[` + statements + `]}`)
	must(t, errorOf(c.operator.SetBucket(t.Context(), bucket, client.BucketChange{Settings: &client.Settings{policy}})))
}

func TestAForkIsNoMoreOpenThanItsSource(t *testing.T) {
	c, ctx := startCluster(t), t.Context()
	clients := c.setUp(t, "wages", Case{Owner: "eve", Keys: []Key{
		{Name: "stranger", Allow: "read,list:*"},
		{Name: "tenant", Owner: "eve", Allow: "all:*"},
		{Name: "intern", Owner: "eve", Allow: "read:scratch"},
	}})
	must(t, errorOf(c.operator.Put(ctx, "wages", "a", strings.NewReader(Content))))
	c.setStatements(t, "wages", `{"Effect":"Deny","Principal":"*","Action":["s3:PutObject","s3:DeleteObject"],"Resource":"arn:aws:s3:::wages/*"}`)
	fork := func(by *client.Client, name string, how client.Fork) error {
		job, err := by.ForkBucket(ctx, "wages", name, how)
		if err != nil {
			return err
		}
		return errorOf(by.WaitFork(ctx, job, nil))
	}
	put := func(bucket string) error {
		return errorOf(clients["tenant"].Put(ctx, bucket, "b", strings.NewReader(Content)))
	}

	must(t, fork(c.operator, "copy", client.Fork{}))
	must(t, errorOf(clients["tenant"].Stat(ctx, "copy", "a")))
	wantKind(t, "a read by the operator's owner", errorOf(clients["stranger"].Stat(ctx, "copy", "a")), protocol.Unauthorized)
	wantKind(t, "a put against the source's Deny", put("copy"), protocol.Unauthorized)
	must(t, fork(clients["tenant"], "writable", client.Fork{NoPolicy: true}))
	must(t, put("writable"))

	wantKind(t, "a name that others read", fork(clients["tenant"], "scratch", client.Fork{}), protocol.PreconditionFailed)
	must(t, fork(clients["tenant"], "scratch", client.Fork{AcceptWiderAccess: true}))
	must(t, errorOf(clients["intern"].Stat(ctx, "scratch", "a")))
	must(t, fork(c.operator, "handed-over", client.Fork{Owner: protocol.DefaultOwner}))
	must(t, errorOf(clients["stranger"].Stat(ctx, "handed-over", "a")))
}

func TestConditionsOnSSECHoldWithoutAGateway(t *testing.T) {
	c, ctx := startCluster(t), t.Context()
	for bucket, rule := range map[string]struct{ isNull, denied string }{"never": {"false", "sealed"}, "always": {"true", "plain"}} {
		writer := c.setUp(t, bucket, Case{Keys: []Key{{Name: "writer", Allow: "all:*"}}})["writer"]
		must(t, errorOf(c.operator.SetBucket(ctx, bucket, client.BucketChange{TrashKeep: new(time.Hour)})))
		objects := map[string]map[string]string{"plain": nil, "sealed": {protocol.EncryptedKey: "mark"}}
		put := func(folder, name string) error {
			return errorOf(writer.Put(ctx, bucket, folder+name, strings.NewReader(Content), client.WithUserMetadata(objects[name])))
		}
		for name := range objects {
			must(t, put("old/", name))
			must(t, put("gone/", name))
			must(t, writer.Delete(ctx, bucket, "gone/"+name))
		}
		c.setStatements(t, bucket, `{"Effect":"Deny","Principal":"*","Action":"s3:Put*","Resource":"arn:aws:s3:::*/*",
			"Condition":{"Null":{"s3:x-amz-server-side-encryption-customer-algorithm":"`+rule.isNull+`"}}}`)
		for name := range objects {
			for what, err := range map[string]error{
				"a put":       put("new/", name),
				"a copy":      errorOf(writer.Copy(ctx, client.Source{Bucket: bucket, Name: "old/" + name}, bucket, "copy/"+name)),
				"an undelete": errorOf(writer.Undelete(ctx, bucket, "gone/"+name)),
			} {
				if got := OutcomeOf(err); got != map[bool]Outcome{true: Denied, false: Allowed}[name == rule.denied] {
					t.Errorf("%s of %s/%s: %v", what, bucket, name, err)
				}
			}
		}
		_, err := writer.CopyPrefix(ctx, bucket, "old/", bucket, "job/")
		if OutcomeOf(err) != Denied || !strings.Contains(err.Error(), "old/"+rule.denied) {
			t.Errorf("a job in %s: %v", bucket, err)
		}
		for name := range objects {
			if name != rule.denied {
				must(t, errorOf(writer.CopyPrefix(ctx, bucket, "old/"+name, bucket, "job/"+name)))
			}
		}
	}
}
