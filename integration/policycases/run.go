// Package policycases has the one table of cases about policies, grants, owners and ACLs. Its own test sends them
// through the native API, and a test of the gateway sends them through S3. Both must get the results that the table has.
package policycases

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Case is a bucket with its rules, some keys, and requests in their order. In grants and policies, BUCKET stands for the
// name of the bucket, and KEY-x for the id of the key x. All requests come from loopback.
type Case struct {
	Name string
	// Owner is that of the bucket; empty for the default one.
	Owner, Policy, Ownership string
	ACL                      client.ACL
	Block                    *pb.PublicAccessBlock
	// Locked turns on object lock, and needs Versioned.
	Versioned, Locked bool
	Objects           []Object
	Keys              []Key
	Steps             []Step
}

// Object exists before the steps, with the content Content.
type Object struct {
	Name string
	Tags client.Tags
	ACL  client.ACL
}

// Content is that of every object.
const Content = "content"

// Key is a key of the cluster.
type Key struct{ Name, Owner, Allow, Policy string }

// Anonymous stands for a caller without an access key. The gateway needs AllowPublic for such callers.
const Anonymous = "anonymous"

// Step is one request.
type Step struct {
	Who string
	// Action says what is sent. PutObject with From is a copy. PutBucketPolicy sends Policy.
	Action access.Action
	// Name is an object, or the prefix of a listing.
	Name string
	Want Outcome
	// Tags go with PutObject and PutObjectTagging, and a canned ACL with PutObject and PutObjectAcl: public-read or
	// bucket-owner-full-control.
	Tags client.Tags
	ACL  string
	// From is an object of the same bucket.
	From, Delimiter, Policy string
	// ByID names the first version of the object (World.Versions).
	ByID bool
	// Days is the duration of the governance retention that PutObjectRetention sets.
	Days int
}

// Until returns the retain-until date of the step.
func (s Step) Until() time.Time { return time.Now().Add(time.Duration(s.Days) * 24 * time.Hour) }

// Outcome is the result of a step.
type Outcome string

// The outcomes have the names of S3's errors.
const (
	Allowed   Outcome = "allowed"
	Denied    Outcome = "AccessDenied"
	Missing   Outcome = "NoSuchKey"
	NoACLs    Outcome = "AccessControlListNotSupported"
	Malformed Outcome = "MalformedPolicy"
)

// World has the resources that were created in the cluster for a case.
type World struct {
	Case
	Bucket string
	// Secrets has the keys by their names, and Versions the version ids of the case's objects.
	Secrets  map[string]access.Key
	Versions map[string]string
}

// Run sets each case up and passes its steps to send. operator needs the role admin, in a cluster with TLS.
func Run(t *testing.T, operator *client.Client, send func(*testing.T, *World, Step) Outcome) {
	t.Helper()
	for i, c := range Cases {
		t.Run(c.Name, func(t *testing.T) {
			w := &World{Case: c, Bucket: fmt.Sprintf("case-%d", i), Secrets: map[string]access.Key{}, Versions: map[string]string{}}
			w.addBucket(t, operator)
			w.addKeys(t, admin.New(operator))
			for n, s := range c.Steps {
				s.Policy = w.fill(s.Policy)
				if got := send(t, w, s); got != s.Want {
					t.Errorf("step %d, %s of %q by %s: %s, want %s", n+1, s.Action, s.Name, s.Who, got, s.Want)
				}
			}
		})
	}
}

func (w *World) fill(text string) string {
	return strings.NewReplacer("BUCKET", w.Bucket, "KEY-", w.Bucket+"-").Replace(text)
}

func (w *World) addKeys(t *testing.T, operator *admin.Client) {
	t.Helper()
	for _, k := range w.Keys {
		q := &pb.KeyImportRequest{Id: w.fill("KEY-" + k.Name), Secret: "the secret of " + k.Name, Owner: &k.Owner, Policy: new(w.fill(k.Policy))}
		for text := range strings.FieldsSeq(w.fill(k.Allow)) {
			g, err := access.ParseGrant(text)
			must(t, err)
			q.Grants = append(q.Grants, identities.GrantToPB(g))
		}
		_, err := operator.ImportKey(t.Context(), q)
		must(t, err)
		w.Secrets[k.Name], err = access.NewKey(q.GetId(), q.GetSecret())
		must(t, err)
	}
}

// addBucket stores the objects before the rules, which may refuse them.
func (w *World) addBucket(t *testing.T, operator *client.Client) {
	t.Helper()
	change := client.BucketChange{ObjectLock: w.Locked}
	if w.Owner != "" {
		change.Owner = &w.Owner
	}
	if w.Versioned {
		change.Versioning = client.VersioningEnabled
	}
	if w.ACL != nil {
		value, err := w.ACL.ToWire().MarshalVT()
		must(t, err)
		change.Settings = &client.Settings{{Kind: pb.SettingKind_SETTING_KIND_ACL, Value: value}}
	}
	_, err := operator.CreateBucket(t.Context(), w.Bucket, change)
	must(t, err)
	for _, o := range w.Objects {
		var opts []client.Option
		if o.Tags != nil {
			opts = append(opts, client.WithTags(o.Tags))
		}
		if o.ACL != nil {
			opts = append(opts, client.WithACL(o.ACL))
		}
		stored, err := operator.Put(t.Context(), w.Bucket, w.fill(o.Name), strings.NewReader(Content), opts...)
		must(t, err)
		w.Versions[o.Name] = stored.VersionID
	}
	settings := client.Settings{client.PolicySetting(w.fill(w.Policy))}
	if w.Ownership != "" {
		settings = append(settings, client.Setting{Kind: pb.SettingKind_SETTING_KIND_OWNERSHIP, Value: []byte(w.Ownership)})
	}
	if w.Block != nil {
		value, err := w.Block.MarshalVT()
		must(t, err)
		settings = append(settings, client.Setting{Kind: pb.SettingKind_SETTING_KIND_PUBLIC_ACCESS_BLOCK, Value: value})
	}
	_, err = operator.SetBucket(t.Context(), w.Bucket, client.BucketChange{Settings: &settings})
	must(t, err)
}

// NameOf returns the object or the prefix of a step, with the ids of keys in it.
func (w *World) NameOf(s Step) string { return w.fill(s.Name) }

// OutcomeOf returns the outcome that an error of the SDK stands for.
func OutcomeOf(err error) Outcome {
	if err == nil {
		return Allowed
	}
	known := map[protocol.Kind]Outcome{
		protocol.Unauthorized: Denied, protocol.NotFound: Missing, protocol.ACLsDisabled: NoACLs, protocol.MalformedPolicy: Malformed,
	}
	if outcome, ok := known[protocol.KindOf(err)]; ok {
		return outcome
	}
	return Outcome(err.Error())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
