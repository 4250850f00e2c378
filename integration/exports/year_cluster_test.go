//go:build scenarios

package exports_test

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/integration/twins"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// The buckets "archive" and "photos" are versioned, and "docs" and "inbox" are not.
const archive = "archive"

// Some names cannot both be files, and some need a mapped name.
var objectNames = []string{"report", "report/part", "invoice/1", "invoice/10", "2024/a b+ü%41&.txt", "a//b", "500", "Report"}

// site is a cluster with an operator's client. It has TLS, because bucket policies need that.
type site struct {
	*client.Client
	cluster *ashlartest.Cluster
}

func (y *year) startSite(t *testing.T) *site {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "meta-1"), 0o700); err != nil {
		t.Fatal(err)
	}
	trusttest.Write(t, filepath.Join(dir, "meta-1", "ashlar-secrets.key"), bytes.Repeat([]byte("s"), 32))
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1), func(c *embedded.Config) {
		c.Dir, c.MetaTLS, c.BlockTLS = dir, y.ca.Issue(trust.Meta), y.ca.Issue(trust.Block)
	})
	return &site{c.Open(client.Config{TLS: y.login}), c}
}

type bucketState struct {
	policy   string
	versions []version
}

// version is a line of twins.Describe, and some of its fields.
type version struct {
	line, name, id, modified, content string
	isLatest                          bool
}

// key stays the same when tags change, or a newer version arrives.
func (v version) key(bucket string) string {
	return strings.Join([]string{bucket, v.name, v.id, v.modified, v.content}, "\x00")
}

func (v version) isMarker() bool { return v.content == "" }

// withoutPolicy lifts a bucket's policy, which binds the test's own requests too, and returns it.
func (y *year) withoutPolicy(at *site, bucket string, do func()) string {
	policy := must(at.BucketPolicy(y.Context(), bucket))
	if policy == "" {
		do()
		return ""
	}
	y.check(at.SetBucketPolicy(y.Context(), bucket, ""))
	do()
	y.check(at.SetBucketPolicy(y.Context(), bucket, policy))
	return policy
}

func (y *year) readBucket(at *site, bucket string) (state bucketState) {
	var lines []string
	state.policy = y.withoutPolicy(at, bucket, func() { lines = must(twins.Describe(y.Context(), at.Client, bucket)) })
	for _, line := range lines {
		name, rest, _ := strings.Cut(line[1:], `" `)
		fields := strings.Split(rest, " ")
		v := version{line: line, name: name, id: cmp.Or(fields[0], protocol.NullVersionID), modified: fields[2], isLatest: fields[3] == "latest=true"}
		if fields[4] == "marker=false" {
			v.content = strings.TrimPrefix(fields[5], "content=")
		}
		state.versions = append(state.versions, v)
	}
	return state
}

// edit changes a bucket of the source, which it creates if necessary.
func (y *year) edit(bucket string, change func()) {
	if _, exists := y.live[bucket]; !exists {
		var settings client.BucketChange
		if bucket == archive || bucket == "photos" {
			settings.Versioning = client.VersioningEnabled
		}
		must(y.source.CreateBucket(y.Context(), bucket, settings))
	}
	y.withoutPolicy(y.source, bucket, change)
	y.live[bucket] = y.readBucket(y.source, bucket)
}

// createArchive takes the export above the size up to which each run compares everything, and gives a catalog an index.
// Delete markers do that at the lowest cost.
func (y *year) createArchive() {
	deletions := make([]client.Deletion, 1000)
	for i := range deletions {
		deletions[i].Name = fmt.Sprint(i)
	}
	y.edit(archive, func() { must(y.source.DeleteVersions(y.Context(), archive, deletions)) })
}

func (y *year) changeBuckets(changes int) {
	for range changes {
		bucket := pick(y, "docs", "docs", "inbox", "photos", "photos", "photos", archive)
		y.edit(bucket, func() { y.changeObject(bucket) })
	}
}

func (y *year) changeObject(bucket string) {
	const maxVersions = 10
	versions := slices.DeleteFunc(slices.Clone(y.live[bucket].versions), func(v version) bool { return bucket == archive && v.isMarker() })
	if y.rand.IntN(maxVersions) >= len(versions) {
		y.putObject(bucket, pick(y, 16, 100, 100, 5000, 70_000))
		return
	}
	ctx, v, action := y.Context(), pick(y, versions...), pick(y, "purge", "delete", "tag", "move")
	if v.isMarker() || !v.isLatest && action != "tag" {
		action = "purge"
	}
	y.notef("%s %s/%s %s", action, bucket, v.name, v.id)
	switch action {
	case "purge":
		y.check(y.source.Delete(ctx, bucket, v.name, client.WithVersionID(v.id)))
	case "delete":
		y.check(y.source.Delete(ctx, bucket, v.name))
	case "tag":
		y.check(y.source.SetAttributes(ctx, bucket, v.name, client.AttributeChange{Tags: client.Tags{"day": fmt.Sprint(y.day)}}, client.WithVersionID(v.id)))
	case "move":
		must(y.source.Move(ctx, client.Source{Bucket: bucket, Name: v.name}, bucket, fmt.Sprint("moved/", y.rand.Uint32())))
	}
}

// putObject stores unique content, so that the content of a file tells which object depends on it.
func (y *year) putObject(bucket string, size int) {
	name, content := pick(y, objectNames...), make([]byte, size)
	for i := range content {
		content[i] = byte(y.rand.Uint32())
	}
	o := must(y.source.Put(y.Context(), bucket, name, bytes.NewReader(content), client.WithUserMetadata(map[string]string{"day": fmt.Sprint(y.day)})))
	y.notef("put %s/%s %s, %d bytes", bucket, name, o.VersionID, size)
}

func (y *year) deleteBucket(at *site, bucket string, state bucketState) {
	if state.policy != "" {
		y.check(at.SetBucketPolicy(y.Context(), bucket, ""))
	}
	var deletions []client.Deletion
	for _, v := range state.versions {
		deletions = append(deletions, client.Deletion{Name: v.name, VersionID: v.id})
	}
	for batch := range slices.Chunk(deletions, 500) {
		must(at.DeleteVersions(y.Context(), bucket, batch))
	}
	must(at.DeleteBucket(y.Context(), bucket))
}
