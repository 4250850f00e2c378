// Package rollout waits until a change of the whole cluster has reached every server: a finalized upgrade, a new recovery
// key or a new certificate authority (CA). The servers make these changes by themselves, so an interruption stops none.
package rollout

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/internal/cluster/release"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// finalizeWait is how long finalize waits for the new feature level, which usually takes a few seconds.
	finalizeWait = time.Minute
	finalizePoll = 250 * time.Millisecond
)

// AwaitFinalized returns the status once the upgrade is finalized.
func AwaitFinalized(ctx context.Context, c *client.Client) (*pb.ClusterStatus, error) {
	waiting, cancel := context.WithTimeout(ctx, finalizeWait)
	defer cancel()
	obstacle := ""
	for {
		if status, err := c.Status(waiting); status.GetUpgrade().GetState() == pb.Upgrade_FINALIZED {
			return status, refuseOldLeader(ctx, c, status)
		} else if err == nil {
			obstacle = status.GetUpgrade().GetObstacle()
		}
		if !sleep.For(waiting, finalizePoll) {
			return nil, protocol.Errorf(protocol.Unavailable, "the finalization has begun and continues by itself, but is not complete: %s",
				cmp.Or(obstacle, "`ashlar status` shows what it waits for"))
		}
	}
}

// refuseOldLeader returns an error if "finalized" is the response of the previous release about its own upgrade, while
// other servers have begun the next one.
func refuseOldLeader(ctx context.Context, c *client.Client, status *pb.ClusterStatus) error {
	if status.GetFeatureLevel() >= release.FeatureLevel {
		return nil
	}
	found, err := admin.New(c).Findings(ctx, false)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(found.GetFindings(), advice.MixedReleases.Is) {
		return protocol.Errorf(protocol.PreconditionFailed,
			"the upgrade cannot be finalized yet: the leader runs an earlier release; upgrade every server and run this again")
	}
	return nil
}

const (
	// recoverySlotWait bounds how long the servers may take to change to a new recovery key.
	recoverySlotWait = 30 * time.Second
	recoverySlotPoll = 200 * time.Millisecond
)

// AwaitRecoverySlots waits until the recovery key with this name opens all encrypted folders.
func AwaitRecoverySlots(ctx context.Context, a *app.App, c *client.Client, name string) error {
	end := time.Now().Add(recoverySlotWait)
	return a.Await(ctx, recoverySlotPoll, "", func() (bool, string, error) {
		status, err := c.Status(ctx)
		if err != nil {
			return true, "", err
		}
		lacking := listServersWithoutSlot(status, name)
		switch now := status.GetRecoveryKey(); {
		case now != "" && now != name: // It is empty while the metaservers disagree.
			return true, "", protocol.Errorf(protocol.Changed,
				"somebody has made another recovery key meanwhile, which ends in %s; use that one, or run the command again", now)
		case len(lacking) == 0:
			return true, "", nil
		case time.Now().After(end):
			return true, "", protocol.Errorf(protocol.Unavailable,
				"the new recovery key does not open the folders of %s; each server changes to it when it runs, or its log says why not",
				strings.Join(lacking, ", "))
		}
		return false, "waiting until the key opens all encrypted folders", nil
	})
}

func listServersWithoutSlot(status *pb.ClusterStatus, name string) (lacking []string) {
	look := func(server string, e *pb.FolderEncryption) {
		if e.GetState() == pb.EncryptionState_ENCRYPTION_STATE_ENCRYPTED && e.GetRecoveryKey() != name {
			lacking = append(lacking, server)
		}
	}
	for _, m := range status.GetMembers() {
		look("metaserver "+m.GetClientAddress(), m.GetEncryption())
	}
	for _, n := range status.GetNodes() {
		look("blockserver "+n.GetAddress(), n.GetEncryption())
	}
	return lacking
}

// replacementPause is the polling interval for the progress of a CA replacement.
const replacementPause = time.Second

// AwaitReplacement waits until all servers use the new CA, and unless keepOld, until the old one is no longer
// trusted. It prints which servers it waits for.
func AwaitReplacement(ctx context.Context, a *app.App, c *client.Client, keepOld bool) error {
	const ifStopped = "the replacement continues; `ashlar status` shows the progress"
	return a.Await(ctx, replacementPause, ifStopped, func() (done bool, line string, err error) {
		status, err := c.Status(ctx)
		change := status.GetAuthorityChange()
		if waits := change.GetWaitsFor(); len(waits) > 0 {
			line = "waits for " + strings.Join(waits, ", ")
		}
		return isReplaced(change, keepOld), line, err
	})
}

func isReplaced(change *pb.AuthorityChange, keepOld bool) bool {
	return change == nil || keepOld && change.GetComplete()
}
