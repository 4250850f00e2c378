package export

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/backup/exportaccess"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

func TestPoliciesDoNotStopAnOperator(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	ca, dir := trusttest.New(t), t.TempDir()
	check(os.Mkdir(filepath.Join(dir, "meta-1"), 0o700))
	check(os.WriteFile(filepath.Join(dir, "meta-1", "ashlar-secrets.key"), []byte(strings.Repeat("s", 32)), 0o600))
	w := newWorld(t, func(c *embedded.Config) {
		c.Dir, c.MetaTLS, c.BlockTLS = dir, ca.Issue(trust.Meta), ca.Issue(trust.Block)
	})
	w.c = w.cluster.Open(client.Config{TLS: ca.Issue(trust.Admin)})
	w.cfg.Client = w.c
	w.put("versioned/a", "1", client.WithTags(client.Tags{"k": "v"}))
	w.put("versioned/a", strings.Repeat("large", 2000))
	w.states[1], w.states[2] = w.live(), w.live()
	must(w.c.SetBucket(w.Context(), "versioned", client.BucketChange{Settings: &client.Settings{client.PolicySetting(
		`{"Statement":[{"Effect":"Deny","Principal":"*","Action":"*","Resource":["arn:aws:s3:::versioned","arn:aws:s3:::versioned/*"]}]}`)}}))
	for range 2 {
		w.expectProblems(&faulty{}, 0)
		w.equal("notices", "", w.notices)
	}
	w.checkRuns()
	var audit pb.AuditAnswer
	check(w.c.Ask(w.Context(), protocol.PathAudit, &pb.AuditRequest{Bucket: "versioned", Kinds: []pb.AuditKind{pb.AuditKind_AUDIT_KIND_BUCKET_EXPORTED}}, &audit))
	w.equal("audit records", 2, len(audit.GetRows()))

	const snapshot = "export-0123abcd-4567cdef"
	marked := client.ForDelegate(w.Context(), policyExemption(exportaccess.Mark(snapshot)))
	denied := func(_ any, err error) {
		t.Helper()
		if !errors.Is(err, client.ErrUnauthorized) {
			t.Errorf("the policy should deny this: %v", err)
		}
	}
	denied(w.c.Stat(marked, "versioned", "a"))
	denied(w.c.CreateSnapshot(marked, "versioned", "other"))
	must(w.c.CreateSnapshot(marked, "versioned", snapshot))
	must(w.c.Stat(marked, "versioned", "a"))
	denied(w.c.Stat(w.Context(), "versioned", "a"))
	denied(w.c.Put(marked, "versioned", "b", strings.NewReader("")))
	denied(nil, w.c.Delete(marked, "versioned", "a"))
	tenant := w.cluster.Open(client.Config{TLS: ca.Issue(trust.Client)})
	denied(tenant.Stat(marked, "versioned", "a"))
	denied(tenant.DeleteSnapshot(marked, "versioned", snapshot))

	w.useUpSnapshots(marked, "versioned")
	w.states[w.expectProblems(&faulty{}, 0).Run] = w.states[1]
	w.expectNotice("without a snapshot")
	w.checkRuns()
	denied(tenant.Stat(marked, "versioned", "a"))
}

func (w *world) useUpSnapshots(ctx context.Context, bucket string) {
	const workers = 64
	var group sync.WaitGroup
	for worker := range workers {
		group.Go(func() {
			for i := range protocol.MaxSnapshots/workers + 2 {
				_, err := w.c.CreateSnapshot(ctx, bucket, fmt.Sprintf("export-%08x-%08x", worker, i))
				if protocol.KindOf(err) != protocol.LimitExceeded {
					check(err)
				}
			}
		})
	}
	group.Wait()
}

func TestOverwriteWithoutASnapshotIsAProblem(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.useUpSnapshots(w.Context(), "plain")
	w.put("plain/deleted", "1")
	w.put("plain/overwritten", "1")
	change := sync.OnceFunc(func() {
		w.delete("plain/deleted")
		w.put("plain/overwritten", "2")
	})
	w.expectProblems(&faulty{refuse: func(name string) error {
		if strings.HasPrefix(name, journalFolder) {
			change()
		}
		return nil
	}}, 1)
	w.expectNotice(`lacks "plain/overwritten"`)
	w.equal("the run's problems", int64(1), w.open().Runs()[0].Problems)
}

func TestAnObjectDoesNotMakeTheTargetADataFolder(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.put("plain/ashlar-server.json", fmt.Sprintf("%x", must(w.c.Status(w.Context())).GetCluster()))
	if _, err := w.call(Write, refusing(catalogFolder, errInjected)); !errors.Is(err, errInjected) {
		t.Fatal(err)
	}
	w.export()
}
