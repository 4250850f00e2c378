//go:build scenarios

package noninterference

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// newEmptyWorld has the victim's key, and a key of the default owner that may write to all buckets.
func newEmptyWorld(t *testing.T) *world {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	t.Parallel()
	w := &world{t: t, random: rand.New(rand.NewPCG(1, 0)), machine: server.NewMachine(t, *binary, nil), control: &key{id: "control", owner: victim, hasWildcard: true}}
	w.started = w.machine.Start("disk", "--setup", w.writeSetup(), "--allow-public", "--no-console", "--log-level", "warn")
	w.logIn()
	w.machine.Run("key", "import", w.write("writer.key", []byte("writer:"+secretOf("writer"))), "--allow", "write:*")
	return w
}

func TestNoPublicObjectUnderBlockPublicACLs(t *testing.T) {
	w := newEmptyWorld(t)
	w.machine.Run("bucket", "create", plain, "--owner", victim, "--trash", "1d")
	for _, name := range []string{"source/doc", "undeleted/doc", "restored/doc"} {
		w.put(plain, name, nobodys)
		w.asVictim("PUT", plain+"/"+name+"?acl", "", "X-Amz-Acl", "public-read")
	}
	w.machine.Run("snapshot", "create", plain, "snap")
	w.machine.Run("rm", plain+"/undeleted/doc", plain+"/restored/doc")
	w.asVictim("PUT", plain+"?publicAccessBlock", strings.Replace(bodies["publicAccessBlock"], "false", "true", 1))
	for _, line := range []string{"cp -r ashlar://plain/source ashlar://plain/copied", "undelete plain/undeleted/doc", "snapshot restore plain/restored snap"} {
		out, _ := w.runAsUser(append(strings.Fields(line), "--use-key", "control.key", "--connect-timeout", "1m")...) // It may report the ACL that it leaves out.
		t.Logf("ashlar %s: %s", line, out)
	}
	v := w.newVisit(&key{})
	v.channel = "S3"
	for _, folder := range []string{"copied", "undeleted", "restored"} {
		w.asVictim("HEAD", plain+"/"+folder+"/doc", "")
		v.probeS3(nil, s3Probe{"GetObject", reads, newRequest("GET", plain+"/"+folder+"/doc", "")})
	}
}

// A page of the past ends early after ten pages of names that it passes over.
func TestAPublishedSnapshotHasNoNewerCursor(t *testing.T) {
	w := newEmptyWorld(t)
	w.machine.Run("bucket", "create", plain, "--owner", victim)
	w.asVictim("PUT", plain+"/~last", "text")
	w.machine.Run("snapshot", "create", plain, "snap")
	w.machine.Run("snapshot", "publish", plain, "snap", "published")
	w.machine.Run("key", "import", w.write("lister.key", []byte("lister:"+secretOf("lister"))), "--allow", "list:published")
	var puts errgroup.Group
	puts.SetLimit(256)
	word := w.newMark(access.Names, nobodys)
	for i := range 10*protocol.MaxListPage + 1 {
		puts.Go(func() error {
			_, err := w.operator.Put(t.Context(), plain, fmt.Sprint(word, i), strings.NewReader(""))
			return err
		})
	}
	w.must(puts.Wait())
	page := &pb.ListAnswer{}
	w.must(w.connect(w.userHome, "lister").Ask(t.Context(), protocol.PathList, &pb.ListRequest{Bucket: "published"}, page))
	if len(page.GetObjects()) != 1 || page.GetNext() != "" {
		t.Errorf("the page is %v", page)
	}
}

func TestWriteAloneChangesNoOldSetting(t *testing.T) {
	w := newEmptyWorld(t)
	writer := w.connect(w.userHome, "writer")
	for _, name := range []string{"bucket/docs", "setting/docs/block"} {
		err := writer.Ask(t.Context(), protocol.PathCommit, &pb.CommitRequest{Bucket: protocol.GatewayBucket, Name: name}, &pb.CommitAnswer{})
		if protocol.KindOf(err) != protocol.Unauthorized {
			t.Errorf("a key that may only write stores %s/%s: %v", protocol.GatewayBucket, name, err)
		}
	}
}
