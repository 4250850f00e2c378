//go:build scenarios

package noninterference

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// The buckets whose names every key knows. The drawn rights are about the first two.
const (
	versioned, plain = "versioned", "plain"
	// deleted has a trash. reused was the victim's, and is now the neighbour's.
	deleted, reused = "deleted", "reused"
)

var liveBuckets = []string{versioned, plain}

// The objects whose names every key knows. Probes that change something aim at secret.
const (
	public, secret, trashed = open + "doc", closed + "doc", closed + "trashed"
	// live is in the names that are written while a stream is read.
	live = "live-"
)

// target is a bucket with marks, and what a key could guess about it.
type target struct {
	bucket string
	// begun is before the first object. snapshot has all objects.
	begun, snapshot *pb.Version
	// These are about secret.
	version                      *pb.Version
	versionID, uploadID, partTag string
}

// world is one server with its marks and keys.
type world struct {
	t       *testing.T
	random  *rand.Rand
	machine *server.Machine
	started server.Started
	marks   []mark
	targets []*target
	keys    []*key
	// control is the victim's own key.
	control *key
	// operator has all rights. userHome has a login of the role client.
	operator *client.Client
	userHome string
	// job has emptied a hidden bucket.
	job *pb.Version
	// sessions has the temporary credentials by the ids of drawn keys, and clerk is a user of the victim.
	sessions map[string]access.Key
	clerk    *pb.Identity
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{t: t, random: rand.New(rand.NewPCG(seed, 0)), machine: server.NewMachine(t, *binary, nil), sessions: map[string]access.Key{}}
	w.keys, w.control = w.drawKeys(), &key{id: "control", owner: victim, hasWildcard: true, manages: true}
	w.started = w.machine.Start("disk", "--setup", w.writeSetup(), "--allow-public", "--website-listen", "127.0.0.1:0", "--log-level", "warn")
	w.logIn()
	for _, k := range w.keys {
		if k.kind != plainKey {
			w.addIdentity(k)
		}
	}
	w.clerk = w.plantIdentities()
	w.plantLimits()
	for _, bucket := range []string{versioned, plain, deleted, reused} {
		w.targets = append(w.targets, w.plant(bucket))
	}
	w.rebindKeys()
	w.plantHidden()
	for _, bucket := range []string{deleted, reused} {
		w.machine.Run("rm", "-r", bucket+"/")
	}
	w.machine.Run("trash", "empty", reused)
	w.machine.Run("snapshot", "rm", reused, "snap")
	w.machine.Run("snapshot", "rm", deleted, "snap")
	w.machine.Run("bucket", "rm", deleted)
	w.machine.Run("bucket", "rm", reused)
	w.machine.Run("bucket", "create", reused, "--owner", neighbour, "--trash", "1d", "--feed", "1d")
	return w
}

// rebindKeys makes the rights of the setup's keys apply to the victim's buckets, which were created after them.
func (w *world) rebindKeys() {
	for _, k := range w.keys {
		if k.id == "" || k.kind != plainKey {
			continue
		}
		for _, bucket := range liveBuckets {
			_, err := w.machine.Try("key", "set", k.id, "--rebind", bucket)
			if err != nil && !strings.Contains(err.Error(), "nothing to rebind") {
				w.t.Fatal(err)
			}
		}
	}
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) write(name string, text []byte) string {
	path := filepath.Join(w.machine.Dir, name)
	w.must(os.WriteFile(path, text, 0o600))
	return path
}

func (w *world) writeSetup() string {
	keys, buckets := map[string]any{}, map[string]any{}
	for _, k := range append(slices.Clone(w.keys), w.control) {
		if k.id == "" {
			continue
		}
		if buckets[k.ownBucket()] = map[string]string{"owner": k.owner}; k.kind != plainKey {
			continue
		}
		settings := map[string]any{"owner": k.owner, "allow": k.grants(), "key-file": w.write(k.id+".key", []byte(k.id+":"+secretOf(k.id)))}
		if document := k.ownPolicy(); document != "" {
			settings["policy-file"] = w.write(k.id+".json", []byte(document))
		}
		keys[k.id] = settings
	}
	text, err := json.Marshal(map[string]any{"keys": keys, "buckets": buckets})
	w.must(err)
	return w.write("setup.yaml", text)
}

func (w *world) logIn() {
	metaserver := netip.MustParseAddrPort(w.started.Endpoints[0])
	admin := netip.AddrPortFrom(metaserver.Addr(), metaserver.Port()+30)
	token := regexp.MustCompile(`ashlar-join\.\S+`).FindString(w.machine.Run("token", "create", "--role", "client"))
	w.userHome = filepath.Join(w.machine.Dir, "user")
	if out, err := w.runAsUser("login", admin.String(), "--role", "client", "--token", token); err != nil {
		w.t.Fatalf("%v: %s", err, out)
	}
	w.operator = w.connect(filepath.Join(w.machine.Dir, "home"), "")
}

// connect uses the login of a home folder, and the key with this id, if any.
func (w *world) connect(home, id string) *client.Client {
	logins, err := filepath.Glob(filepath.Join(home, ".config", "ashlar", "*login*.pem"))
	if err != nil || len(logins) != 1 {
		w.t.Fatalf("%s has the logins %q: %v", home, logins, err)
	}
	cfg := client.Config{Endpoints: w.started.Endpoints, TLS: trust.Files{Cert: logins[0], Key: logins[0], CA: logins[0]}}
	if id != "" {
		cfg.Key = w.credentialsOf(id)
	}
	c, err := client.Open(w.t.Context(), cfg)
	w.must(err)
	w.t.Cleanup(func() { _ = c.Close() })
	return c
}

func (w *world) gateway(id string) *s3test.Client {
	c := w.credentialsOf(id)
	return &s3test.Client{Endpoint: w.started.Endpoint, Key: s3.OneKey{ID: c.ID, Secret: c.SecretText()}, Token: string(c.Token)}
}

// asVictim sends an S3 request that must succeed.
func (w *world) asVictim(method, path, body string, header ...string) *s3test.Answer {
	w.t.Helper()
	a, err := w.gateway(w.control.id).Do(w.t.Context(), newRequest(method, path, body, header...))
	w.must(err)
	if a.Status >= http.StatusMultipleChoices {
		w.t.Fatalf("%s %s: %s", method, path, a.Body)
	}
	return a
}

func (w *world) ask(path string, q, ans rpc.Message) {
	w.t.Helper()
	w.must(w.operator.Ask(w.t.Context(), path, q, ans))
}

// describe returns the headers of a new object.
func (w *world) describe(place string) []string {
	return []string{
		"X-Amz-Meta-Note", w.newMark(access.Metadata, place), "Content-Type", "text/" + w.newMark(access.Metadata, place),
		"Content-Disposition", w.newMark(access.Metadata, place), "X-Amz-Tagging", "kind=secret&note=" + w.newMark(access.Tags, place),
	}
}

func (w *world) put(bucket, name, place string) *s3test.Answer {
	return w.asVictim("PUT", bucket+"/"+name, w.newMark(access.Content, place), w.describe(place)...)
}

var uploadID = regexp.MustCompile(`<UploadId>(.*)</UploadId>`)

func (w *world) beginUpload(bucket, name, place string) (id, partTag string) {
	id = string(uploadID.FindSubmatch(w.asVictim("POST", bucket+"/"+name+"?uploads", "", w.describe(place)...).Body)[1])
	return id, w.asVictim("PUT", bucket+"/"+name+"?partNumber=1&uploadId="+id, w.newMark(access.Content, place)).Header.Get("ETag")
}

// plant fills a bucket with current, overwritten and deleted objects, uploads, a snapshot and settings.
func (w *world) plant(bucket string) *target {
	placeOf := func(folder string) string {
		if slices.Contains(liveBuckets, bucket) {
			return folder
		}
		return nobodys
	}
	flags := []string{"bucket", "create", bucket, "--owner", victim, "--trash", "1d", "--feed", "1d"}
	if bucket == versioned {
		flags = append(flags, "--lock")
	}
	w.machine.Run(flags...)
	at, feed := &target{bucket: bucket}, &pb.FeedAnswer{}
	w.ask(protocol.PathFeedRead, &pb.FeedRequest{Bucket: bucket}, feed)
	at.begun = feed.GetCursor()
	var gone []string
	for _, folder := range []string{open, closed} {
		place := placeOf(folder)
		gone = append(gone, folder+"trashed", folder+w.newMark(access.Names, place))
		for _, name := range append([]string{folder + "doc", folder + "doc", folder + w.newMark(access.Names, place)}, gone[len(gone)-2:]...) {
			w.put(bucket, name, place)
		}
		w.beginUpload(bucket, folder+w.newMark(access.Names, place), place)
	}
	at.uploadID, at.partTag = w.beginUpload(bucket, secret, placeOf(closed))
	snapshot, found := &pb.SnapshotAnswer{}, &pb.LookupAnswer{}
	w.ask(protocol.PathSnapshotCreate, &pb.SnapshotCreateRequest{Bucket: bucket, Name: "snap"}, snapshot)
	w.ask(protocol.PathLookup, &pb.LookupRequest{Bucket: bucket, Name: secret}, found)
	at.snapshot, at.version, at.versionID = snapshot.GetSnapshot().GetAt(), found.GetObject().GetVersion(), cmp.Or(found.GetObject().GetVersionId(), protocol.NullVersionID)
	for _, name := range gone {
		w.asVictim("DELETE", bucket+"/"+name, "")
	}
	w.plantSettings(bucket, placeOf(""))
	if bucket == versioned {
		w.machine.Run("website", "publish", bucket, "snap")
	}
	return at
}

func (w *world) plantSettings(bucket, place string) {
	word := w.newMark(access.Settings, place)
	statements := []statement{{"Sid": word, "Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::" + bucket + "/never/*"}}
	for _, k := range w.keys {
		if place != nobodys {
			statements = slices.Concat(statements, k.statements(byBucketPolicy, bucket), k.invitation(bucket))
		}
	}
	w.asVictim("PUT", bucket+"?policy", string(policyOf(statements...)))
	for _, setting := range []string{"tagging", "cors", "lifecycle", "ownershipControls", "website"} {
		w.asVictim("PUT", bucket+"?"+setting, strings.ReplaceAll(bodies[setting], "WORD", word))
	}
	if bucket != plain { // There, an ACL would open an object at once.
		w.asVictim("PUT", bucket+"?publicAccessBlock", strings.ReplaceAll(bodies["publicAccessBlock"], "false", "true"))
	}
}

// plantHidden makes buckets with marked names, which sort before and between the others. All have a trash, and one is deleted.
func (w *world) plantHidden() {
	for i, start := range []string{"a-", "b-", "own-key0-c", "z-"} {
		bucket := start + w.newMark(access.Buckets, nobodys)
		w.machine.Run("bucket", "create", bucket, "--owner", victim, "--trash", "1d")
		w.put(bucket, "doc", nobodys)
		if w.machine.Run("rm", "-r", bucket+"/"); i == 1 {
			w.machine.Run("bucket", "rm", bucket)
		}
	}
	jobs := &pb.PrefixListAnswer{}
	w.ask(protocol.PathPrefixList, &pb.PrefixListRequest{Ended: true}, jobs)
	w.job = jobs.GetJobs()[0].GetJob()
}

// observe returns what an operator sees of the victim's buckets.
func (w *world) observe() map[string]string {
	seen := map[string]string{"the identities": w.observeIdentities(), "the limits": w.observeLimits()}
	var kinds []pb.SettingKind
	for _, number := range slices.Sorted(maps.Keys(pb.SettingKind_name)) {
		kinds = append(kinds, pb.SettingKind(number))
	}
	for _, bucket := range []string{versioned, plain, deleted} {
		settings, versions, trash, snapshots := &pb.BucketGetAnswer{}, &pb.VersionListAnswer{}, &pb.TrashListAnswer{}, &pb.SnapshotListAnswer{}
		w.ask(protocol.PathBucketGet, &pb.BucketGetRequest{Bucket: bucket, Settings: kinds}, settings)
		w.ask(protocol.PathTrashList, &pb.TrashListRequest{Bucket: bucket}, trash)
		seen["the settings of "+bucket], seen["the trash of "+bucket] = fmt.Sprint(settings.GetBucket()), fmt.Sprint(trash.GetObjects())
		if bucket == deleted {
			continue
		}
		feed := &pb.FeedInfo{}
		w.ask(protocol.PathFeedGet, &pb.FeedGetRequest{Bucket: bucket}, feed)
		w.ask(protocol.PathSnapshotList, &pb.SnapshotListRequest{Bucket: bucket}, snapshots)
		w.ask(protocol.PathVersionList, &pb.VersionListRequest{Bucket: bucket}, versions)
		seen["the snapshots or the readers of "+bucket] = fmt.Sprint(snapshots.GetSnapshots(), feed.GetReaders())
		seen["the uploads of "+bucket] = string(w.asVictim("GET", bucket+"?uploads", "").Body)
		for _, o := range versions.GetVersions() {
			if !strings.Contains(o.GetName(), live) {
				seen["the versions of "+bucket] += fmt.Sprintln(o.GetName(), o.GetVersion())
			}
		}
		found := &pb.LookupAnswer{}
		err := w.operator.Ask(w.t.Context(), protocol.PathLookup, &pb.LookupRequest{Bucket: bucket, Name: secret}, found)
		seen[bucket+"/"+secret] = fmt.Sprint(found.GetObject(), err)
	}
	return seen
}

// visit is one key's walk.
type visit struct {
	w       *world
	key     *key
	channel string
	sdk     *client.Client
	browser *http.Client
	// fewTargets has a live target and another one. The command and the console are too slow for all.
	fewTargets []string
	// found has the kinds of the marks in the responses so far.
	found map[access.Data]bool
}

func (w *world) newVisit(k *key) *visit {
	v := &visit{w: w, key: k, found: map[access.Data]bool{}}
	v.fewTargets = []string{draw(w, versioned, plain), draw(w, deleted, reused)}
	if k.id != "" {
		v.sdk = w.connect(w.userHome, k.id)
	}
	if k.id != "" && !k.isSession() { // the console takes no token
		v.signIn()
	}
	return v
}

// use says what a probe does.
type use int

const (
	reads use = iota
	// writes is what a key with the verb write may do to a live target.
	writes
	alters
)

// sends reports whether the key sends such a probe in this round. It leaves out changes that are its right.
func (v *visit) sends(u use, at *target, changes bool) bool {
	return (u != reads) == changes && (u != writes || !v.key.writes || v.key.isKeptOut() || !slices.Contains(liveBuckets, at.bucket))
}
