package backup

import (
	"context"
	"log/slog"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// DefaultEvery is how often the metadata is backed up.
	DefaultEvery = time.Hour
	// muchChange is the number of metadata changes since the last backup at which the next one becomes due after a
	// tenth of the usual interval.
	muchChange = 100_000
	// The backups are replaced early if they are shrunkFactor times as large as the metadata, plus shrunkSlack bytes.
	// That is more than backups of unchanged metadata take, so the replacing ends.
	shrunkFactor = 2
	shrunkSlack  = 16 << 20
	// leastPause is the minimum delay before a backup that garbage collection needs now. The delay is also at least the
	// duration of the last backup. Any other backup waits soonFactor times as long, up to the interval.
	leastPause = time.Second
	soonFactor = 10
	// overduePause lets the blockservers register before a new leader makes a backup that is overdue.
	overduePause = 10 * time.Second
	// longestTick bounds the interval between checks whether a backup is due.
	longestTick = time.Minute
	// setupTick is the interval between checks whether disks, nodes or keys have changed.
	setupTick = time.Second
)

// Run backs up the metadata while s is the leader, until ctx ends. every is the backup interval, and must equal the
// BackupEvery of s. The first backup may begin a tenth of that interval after s becomes the leader, or within seconds
// if it is overdue. A backup begins early if garbage collection or an operator waits for it, and when disks, nodes, the
// CA or the recovery key change, access is taken away, or a block of the backups is lost.
// It is skipped if nothing has changed, unless the metadata has shrunk.
func Run(ctx context.Context, s *metaserver.Server, every time.Duration, logger *slog.Logger) {
	newKeeper(s, logger).run(ctx, every)
}

func (k *keeper) run(ctx context.Context, every time.Duration) {
	tick := max(min(every/10, longestTick), time.Millisecond)
	for ctx.Err() == nil {
		wait := tick
		if k.server.IsLeader() {
			if k.led.IsZero() {
				k.pace = pace{every: every, led: time.Now()}
				k.source, k.cursor = source{}, cursor{}
			}
			wait = min(wait, k.backUpIfDue(ctx))
		} else {
			k.led = time.Time{}
		}
		k.await(ctx, wait)
	}
}

// await returns after this time, or earlier if a backup may be needed.
func (k *keeper) await(ctx context.Context, wait time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.server.Backups().Wake():
			return
		case <-time.After(sleep.UntilTick(setupTick)):
			if k.server.IsLeader() && k.isDueForSetup() {
				return
			}
		}
	}
}

// isDueForSetup reports whether a change of the cluster's disks, nodes or keys, or a lost block of the backups,
// requires a backup now.
func (k *keeper) isDueForSetup() bool {
	change, err := k.server.BackupSetupChange()
	k.setupSeen = time.Now()
	if change == "" && k.isSpoiled {
		change = "damaged blocks"
	}
	return err == nil && k.isDueAfter(change, time.Now())
}

// backUpIfDue makes a backup if one is due. It returns when to look again, at the latest.
func (k *keeper) backUpIfDue(ctx context.Context) (wait time.Duration) {
	if !k.isMigrated(ctx) {
		return leastPause
	}
	log := k.server.Backups()
	need, isRequested := log.Need()
	asked := isRequested || k.isDueForSetup()
	last, now, err := k.server.LastBackup(ctx)
	if err != nil {
		return soonFactor * leastPause // this server does not lead any more, or the group has no quorum
	}
	k.resumeReadBack(last)
	k.isAwaited, k.waited = asked || need == schedule.BackupNow, 0
	pin, err := log.Pin(ctx)
	if released := pin == nil || pin.After != nil && !pin.Complete; released && !last.Version.IsZero() {
		need = max(need, schedule.BackupSoon) // the last backup may have lost blocks
	}
	k.overdue = !last.Version.IsZero() && time.Since(last.Made) > k.every+k.every/10
	if wait = k.timeLeft(need, time.Now()); wait > 0 && !asked {
		return wait
	}
	if err == nil && need == schedule.NoBackup && !asked && !k.isSpoiled && !k.hasShrunk(ctx, last) {
		var key string
		if key, err = k.server.BackupKey(ctx); err == nil && !isDue(last, now, key, time.Now(), k.every) {
			return longestTick
		}
		if err == nil && !hasChangedMuch(last, now, key) && k.renew(ctx, last) {
			return longestTick
		}
	}
	log.NoteStart(now)
	if err == nil {
		var least uint64
		if isRequested {
			least = requestedBytes
		}
		_, err = k.readBack(ctx, last, least)
	}
	// Neither reading back nor waiting for another member makes the next pause longer.
	started := time.Now()
	var slot int
	if err == nil {
		slot, err = k.chooseSlot(ctx, last.Slot, now.Generation)
	}
	if err == nil {
		err = k.attempt(ctx, slot)
	}
	if err == nil {
		k.isSpoiled = false
		err = k.deleteDamaged(ctx, slot)
	}
	k.noteEnd(started.Add(k.waited), time.Now(), err)
	log.NoteEnd(err)
	switch {
	case err == nil:
		k.logger.Info("backed the metadata up", "version", k.made.Version, "bytes", k.made.Size(), "sent", k.sent, "blockservers", k.told)
	case ctx.Err() == nil:
		k.logger.Warn("the metadata could not be backed up; will try again", "error", err)
	}
	return leastPause
}

// isMigrated reports whether the store takes the changes of a backup. It is false if that is not known.
func (k *keeper) isMigrated(ctx context.Context) bool {
	cluster, err := k.readCluster(ctx)
	return err == nil && cluster.GetSettings().GetFeatureLevel() >= featurelevel.Floor
}

func (k *keeper) readCluster(ctx context.Context) (cluster *record.Cluster, err error) {
	err = k.server.ReadState(ctx, func(r state.Reader) (err error) {
		cluster, err = state.ClusterRow(r)
		return err
	})
	return cluster, err
}

// hasShrunk reports whether the backups keep much that the metadata no longer has, as after a large delete. New backups
// then replace them, even if nothing changes any more.
func (k *keeper) hasShrunk(ctx context.Context, last api.Backup) bool {
	size, err := k.server.BackupSize()
	return err == nil && k.hasShrunkTo(ctx, last, size)
}

// hasShrunkTo is hasShrunk for a leader whose own table has this size.
func (k *keeper) hasShrunkTo(ctx context.Context, last api.Backup, size uint64) bool {
	isTooLarge := func(size uint64) bool { return last.PlainBytes > shrunkFactor*size+shrunkSlack }
	if !isTooLarge(size) {
		return false
	}
	// While deletes are paused, no space would return, and a slot may be spared (chooseSlot).
	cluster, err := k.readCluster(ctx)
	if err != nil || !state.MayDelete(cluster) {
		return false
	}
	kept, isKnown := k.measureSource(ctx, last.Version)
	return isKnown && isTooLarge(kept)
}

// pace throttles the backups of one leadership term, so that they do not run back to back.
type pace struct {
	every time.Duration
	// led is when this server was first seen to be the leader. ended is when its last backup attempt finished.
	led, ended time.Time
	took       time.Duration
	// failures counts the failed attempts in a row. full says that the last one lacked space.
	failures int
	full     bool
	// overdue says that a backup has been missed, as while the cluster was stopped.
	overdue bool
	// change identifies the last seen change of the cluster's disks, nodes or keys (api.BackupSetup.Change).
	change string
	// wasForAccess says that the last attempt was made only because access had ended. regularSlot has the backup from
	// before such attempts.
	wasForAccess bool
	regularSlot  int
	// setupSeen is when that was last looked for.
	setupSeen time.Time
	// isSpoiled says that reading back has found damage, and no backup has succeeded since.
	isSpoiled bool
	// unconfirmed has the damaged blocks that the log still takes for sound, because their nodes have not verified them.
	unconfirmed map[protocol.Hash]bool
}

// isDueAfter reports whether the backup triggered by a change of disks, nodes or keys may begin. A further change
// resets the backoff, because it may have removed the cause of earlier failures.
func (p *pace) isDueAfter(change string, now time.Time) bool {
	if change != p.change && change != "" {
		p.failures = 0
	}
	p.change = change
	pause := max(leastPause, p.took)
	if change == api.AccessEnded && p.wasForAccess { // Tenants can revoke keys all the time.
		pause = max(pause, min(soonFactor*p.took, p.every))
	}
	if p.failures > 0 && pause < longestTick {
		pause = sleep.Backoff{First: pause, Max: longestTick}.Pause(p.failures - 1)
	}
	return change != "" && now.Sub(p.ended) >= pause
}

func (p *pace) noteEnd(started, ended time.Time, err error) {
	p.ended, p.took, p.full = ended, ended.Sub(started), lacksSpace(err)
	p.wasForAccess = p.change == api.AccessEnded
	if p.failures++; err == nil {
		p.failures = 0
	}
}

// timeLeft returns how long the next attempt has to wait.
func (p *pace) timeLeft(need schedule.BackupNeed, now time.Time) time.Duration {
	usual := p.every / 10
	switch {
	case need == schedule.NoBackup && p.ended.IsZero() && p.overdue:
		return min(usual, overduePause) - now.Sub(p.led)
	case need == schedule.NoBackup && p.ended.IsZero():
		return usual - now.Sub(p.led)
	case need == schedule.NoBackup:
		return max(usual, min(soonFactor*p.took, p.every)) - now.Sub(p.ended)
	case p.ended.IsZero():
		return 0
	}
	pause := max(leastPause, p.took)
	hasFailed := p.failures > 0 && !p.full
	switch {
	case need == schedule.BackupSoon && hasFailed: // Such an attempt has mostly waited for a timeout, which is no load.
		pause = min(max(soonFactor*leastPause, pause), p.every)
	case need == schedule.BackupSoon:
		pause = min(soonFactor*pause, p.every)
	}
	// On a full cluster, it is a failed backup attempt that lets garbage collection proceed without a backup, so urgent
	// attempts must not back off.
	if (need == schedule.BackupSoon || !p.full) && pause < usual {
		pause = sleep.Backoff{First: pause, Max: usual}.Pause(p.failures - 1)
	}
	return pause - now.Sub(p.ended)
}

// isDue reports whether it is time for a backup, or much has changed since the last one, for
// example the recovery key. A backup is also due if the last one has a time in the future,
// because then a clock was wrong.
func isDue(last api.Backup, version protocol.Version, key string, now time.Time, every time.Duration) bool {
	age := now.Sub(last.Made)
	return last.Version.IsZero() || age < 0 || age >= every || age >= every/10 && hasChangedMuch(last, version, key)
}

func hasChangedMuch(last api.Backup, version protocol.Version, key string) bool {
	return version.Generation != last.Version.Generation || version.Counter >= last.Version.Counter+muchChange || key != last.RecoveryKey
}
