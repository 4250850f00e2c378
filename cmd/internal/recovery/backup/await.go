package backup

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// backupPoll is how often the leader is asked whether its backup is complete.
const backupPoll = 200 * time.Millisecond

// Await makes the leader back up the current metadata into the cluster's blocks.
func Await(ctx context.Context, c *client.Client) (protocol.Version, error) {
	for q := (&pb.WorkBackupRequest{}); ; {
		resp, err := admin.New(c).Backup(ctx, q)
		if err != nil || resp.Backup != nil {
			return pbversion.From(resp.GetBackup()), err
		}
		if resp.Failure != "" {
			return protocol.Version{}, protocol.Errorf(protocol.Unavailable,
				"the leader could not back up the metadata: %s; run `ashlar doctor`, then `ashlar cluster backup --into-blocks`", resp.Failure)
		}
		if q.Asked = resp.Asked; !sleep.For(ctx, backupPoll) {
			return protocol.Version{}, ctx.Err()
		}
	}
}

// backupTries bounds the attempts of AwaitAfterChange, and backupRetry is the pause between them. Servers may still be
// adapting to the change.
const (
	backupTries = 3
	backupRetry = 2 * time.Second
)

// AwaitAfterChange waits for a fresh metadata backup, which is needed after disks or keys have changed. If the cluster
// makes no backups, it only says so through notef.
func AwaitAfterChange(ctx context.Context, c *client.Client, notef func(format string, args ...any)) error {
	status, err := c.Status(ctx)
	if err != nil {
		return err
	}
	if len(status.GetNodes()) < max(int(status.GetQuorum()), 1) && status.GetCounters().GetObjects() == 0 {
		notef("the cluster is empty; automatic backups of the metadata begin when it has enough blockservers")
		return nil
	}
	notef("backing up the metadata")
	for try := 1; ; try++ {
		_, err := Await(ctx, c)
		if err == nil {
			return checkBackupHasSecrets(ctx, c)
		}
		kind := protocol.KindOf(err)
		if kind == protocol.PreconditionFailed { // backups are off
			notef("no backup has this change yet, because the leader makes none on request; run `ashlar cluster backup FILE` now")
			return nil
		}
		if kind != protocol.Unavailable || try == backupTries || !sleep.For(ctx, backupRetry) {
			return err
		}
	}
}

func checkBackupHasSecrets(ctx context.Context, c *client.Client) error {
	found, err := admin.New(c).Findings(ctx, false)
	for _, f := range found.GetFindings() {
		if f.GetCode() == "backup-without-secrets" {
			return protocol.Errorf(protocol.PreconditionFailed, "%s; the leader's log names the file that it lacks", f.GetWhat())
		}
	}
	return err
}
