//go:build scenarios

package recovery_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/cmd/internal/server/recovery"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
)

func TestASurvivorDoesNotReplaceANewerBackup(t *testing.T) {
	tier.Need(t, tier.Full)
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	const every = time.Second
	backUp := func(ctx context.Context, s *metaserver.Server) { backup.Run(ctx, s, every, servers.Logger(t)) }
	first := servers.StartMeta(t, metaserver.Config{Dir: t.TempDir(), Bootstrap: true, Redundancy: 1, Quorum: 1, BackupEvery: every, Beside: backUp})
	join := func(dir string) *metaserver.Server {
		return servers.StartMeta(t, metaserver.Config{Dir: dir, Join: []string{first.AdminAddr()}, BackupEvery: every, Beside: backUp})
	}
	blocks, behind := t.TempDir(), t.TempDir()
	node := servers.StartBlock(t, first, store.Dir{Path: blocks})
	defer servers.Close(t, node)
	second, third := join(t.TempDir()), join(behind)
	wait.Until(t, "the third metaserver knows the node", func() bool { return !third.Status().Version.Less(first.Status().Version) })
	servers.Close(t, third)

	c, err := client.Open(t.Context(), client.Config{Endpoints: []string{first.ClientAddr()}})
	must(err)
	later, err := c.Put(t.Context(), "docs", "later", strings.NewReader("only the backup has this"))
	must(err, c.Close())
	wait.Until(t, "a backup has the object", func() bool {
		last, _, err := first.LastBackup(t.Context())
		return err == nil && !last.Version.Less(later.Version)
	})
	servers.Close(t, second, first)

	const free = "127.0.0.1:0"
	cfg := metaserver.Config{
		Dir: behind, ClientListen: free, RaftListen: free, AdminListen: free, Logger: servers.Logger(t),
		RecoverFromSurvivor: true, AcceptLoss: true, FindReadableBackup: recovery.FindReadableBackup,
	}
	expectRefusal := func(kind protocol.Kind, part string) {
		t.Helper()
		// For a moment, the blockserver says that it has a leader.
		if !wait.For(func() bool {
			if _, err = metaserver.Start(t.Context(), cfg); err == nil {
				t.Fatal("the survivor has begun a new group")
			}
			return protocol.KindOf(err) == kind && strings.Contains(fmt.Sprint(err), part)
		}) {
			t.Fatal(err)
		}
	}
	expectRefusal(protocol.PreconditionFailed, "the blockservers have a newer backup")

	files, err := filepath.Glob(filepath.Join(blocks, "data", "??", "??", "*"))
	must(err)
	for _, file := range files {
		must(os.Remove(file))
	}
	cfg.AcceptLoss = false
	expectRefusal(protocol.InvalidArgument, "What only that backup has is lost")
	cfg.AcceptLoss = true
	servers.Close(t, servers.StartMeta(t, cfg))
}
