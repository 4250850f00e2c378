//go:build scenarios

package policycases

import (
	"cmp"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// cluster is a cluster with TLS in the process of the test.
type cluster struct {
	endpoints   []string
	certificate trust.Files
	operator    *client.Client
}

func startCluster(t *testing.T) *cluster {
	t.Helper()
	ca, dir := trusttest.New(t), t.TempDir()
	// With this file from the start, blockservers ask for passes.
	must(t, os.Mkdir(filepath.Join(dir, "meta-1"), 0o700))
	must(t, os.WriteFile(filepath.Join(dir, "meta-1", "ashlar-secrets.key"), []byte(strings.Repeat("s", 32)), 0o600))
	servers, err := embedded.Start(t.Context(), embedded.Config{
		Dir: dir, Metaservers: 1, Blockservers: 3, Replica: replica.InOneProcess(), MetaTLS: ca.Issue(trust.Meta), BlockTLS: ca.Issue(trust.Block),
	})
	must(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		must(t, servers.Close(ctx))
	})
	c := &cluster{endpoints: servers.Endpoints(), certificate: ca.Issue(trust.Admin)}
	c.operator = c.open(t, access.Key{})
	c.certificate = ca.Issue(trust.Client)
	return c
}

func (c *cluster) open(t *testing.T, key access.Key) *client.Client {
	t.Helper()
	opened, err := client.Open(t.Context(), client.Config{Endpoints: c.endpoints, TLS: c.certificate, Key: key})
	must(t, err)
	t.Cleanup(func() { _ = opened.Close() })
	return opened
}

// TestThroughTheNativeAPI also compares with what `ashlar key can` says. The native API has no anonymous requests, so that is
// all there is for them.
func TestThroughTheNativeAPI(t *testing.T) {
	c, clients := startCluster(t), map[access.Key]*client.Client{}
	Run(t, c.operator, func(t *testing.T, w *World, s Step) Outcome {
		key := w.Secrets[s.Who]
		q := &pb.KeyCanRequest{Id: key.ID, Action: s.Action.String(), Bucket: w.Bucket, Name: w.NameOf(s), Facts: []*pb.Meta{{Key: access.KeySourceIP, Value: "127.0.0.1"}}}
		said, err := admin.New(c.operator).KeyCan(t.Context(), q)
		must(t, err)
		foretold := map[bool]Outcome{true: Allowed, false: Denied}[said.GetAllowed()]
		if s.Who == Anonymous {
			return foretold
		}
		if clients[key] == nil {
			clients[key] = c.open(t, key)
		}
		got := OutcomeOf(sendNative(t.Context(), clients[key], w, s))
		if isPlain := s.Tags == nil && s.ACL+s.From+s.Delimiter+s.Policy == "" && !s.ByID && s.Days == 0 && got != Missing; isPlain && got != foretold {
			t.Errorf("%+v: %s, but key can says %v", s, got, said)
		}
		return got
	})
}

var oneDay = lifecycle.Config{Rules: []lifecycle.Rule{{ID: "all", Days: 1}}}

func sendNative(ctx context.Context, c *client.Client, w *World, s Step) (err error) {
	name := w.NameOf(s)
	var opts []client.Option
	if s.ByID {
		opts = append(opts, client.WithVersionID(w.Versions[s.Name]))
	}
	acl := map[string]client.ACL{
		"public-read":               publicRead,
		"bucket-owner-full-control": {{Grantee: cmp.Or(w.Owner, protocol.DefaultOwner), Permission: protocol.PermissionAll}},
	}[s.ACL]
	switch s.Action {
	case get:
		_, err = readAll(ctx, c, w.Bucket, name, opts...)
	case put:
		if s.Tags != nil {
			opts = append(opts, client.WithTags(s.Tags))
		}
		if acl != nil {
			opts = append(opts, client.WithACL(acl))
		}
		if s.From != "" {
			_, err = c.Copy(ctx, client.Source{Bucket: w.Bucket, Name: s.From}, w.Bucket, name, opts...)
		} else {
			_, err = c.Put(ctx, w.Bucket, name, strings.NewReader(Content), opts...)
		}
	case remove:
		err = c.Delete(ctx, w.Bucket, name, opts...)
	case list:
		for _, err = range c.List(ctx, w.Bucket, client.WithPrefix(name), client.WithDelimiter(s.Delimiter)) {
			break
		}
	case access.GetObjectTagging:
		var o client.Object
		if o, err = c.Stat(ctx, w.Bucket, name); err == nil && len(o.Tags) == 0 {
			err = client.ErrUnauthorized // a lookup leaves out what its caller may not read
		}
	case access.PutObjectTagging:
		err = c.SetAttributes(ctx, w.Bucket, name, client.AttributeChange{ReplaceTags: true, Tags: s.Tags})
	case access.PutObjectACL:
		err = c.SetAttributes(ctx, w.Bucket, name, client.AttributeChange{ReplaceACL: true, ACL: acl})
	case access.GetBucketPolicy:
		_, err = c.BucketPolicy(ctx, w.Bucket)
	case access.PutBucketPolicy, access.DeleteBucketPolicy:
		err = c.SetBucketPolicy(ctx, w.Bucket, s.Policy)
	case access.PutBucketVersioning:
		_, err = c.SetBucket(ctx, w.Bucket, client.BucketChange{Versioning: client.VersioningEnabled})
	case access.ListBucketVersions:
		for _, err = range c.ListVersions(ctx, w.Bucket, client.WithPrefix(name)) {
			break
		}
	case access.PutObjectRetention:
		err = c.SetLock(ctx, w.Bucket, name, client.LockChange{Retention: &client.Retention{Mode: client.Governance, Until: s.Until()}}, opts...)
	case access.PutObjectLegalHold:
		err = c.SetLock(ctx, w.Bucket, name, client.LockChange{LegalHold: new(true)})
	case access.PutLifecycleConfiguration:
		err = c.SetLifecycle(ctx, w.Bucket, oneDay)
	default:
		err = protocol.Errorf(protocol.Unsupported, "the test cannot send %s", s.Action)
	}
	return err
}

func readAll(ctx context.Context, c *client.Client, bucket, name string, opts ...client.Option) ([]byte, error) {
	r, err := c.Get(ctx, bucket, name, opts...)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}
