package notify

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"time"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	// fileTimeout bounds the wait for a disk, which may be the one to report.
	fileTimeout = 3 * time.Second
	// stampFile is an empty file on a data disk. Its date is that of the last report of a failed start.
	stampFile = "ashlar-notified"
	// failureEvery is the least time between such reports if no ledger survives.
	failureEvery = time.Hour
)

// load leaves the ledger empty if its file is missing or damaged. At worst, that repeats a message.
func (r *receiver) load() {
	content, err := hung.Call(&r.disk, fileTimeout, func() ([]byte, error) { return os.ReadFile(r.file) })
	saved := ledger{every: r.ledger.every}
	if err == nil && json.Unmarshal(content, &saved) == nil && saved.Entries != nil {
		maps.DeleteFunc(saved.Entries, func(_ string, e *entry) bool { return e == nil })
		r.ledger = saved
		r.wasLoaded = true
	}
}

func (r *receiver) save() error {
	if r.file == "" {
		return errors.New("this user has no home folder")
	}
	content, err := json.Marshal(r.ledger)
	if err != nil {
		return err
	}
	_, err = hung.Call(&r.disk, fileTimeout, func() (struct{}, error) {
		if err := durablefile.MakeDir(filepath.Dir(r.file)); err != nil {
			return struct{}{}, err
		}
		return struct{}{}, durablefile.Replace(r.file, content)
	})
	return err
}

// claimFailureReport limits the reports of a crash loop in which no ledger survives, as in a container. If no disk can
// be written either, only a start that fails in the first minute of an hour reports, and it waits for that minute's end.
// stamp is the file that it has renewed, or "".
func claimFailureReport(ctx context.Context, disks []string) (stamp string, isClaimed bool) {
	for _, dir := range disks {
		path := filepath.Join(dir, stampFile)
		isRenewed, err := hung.Call(new(hung.Guard), fileTimeout, func() (bool, error) { return renewStamp(path) })
		if err == nil && isRenewed {
			return path, true
		}
		if err == nil {
			return "", false
		}
	}
	left := time.Until(time.Now().Truncate(failureEvery).Add(time.Minute))
	return "", left > 0 && sleep.For(ctx, left)
}

// removeStamp lets the next start report again. If it fails, that report comes after failureEvery.
func removeStamp(path string) {
	_, _ = hung.Call(new(hung.Guard), fileTimeout, func() (struct{}, error) { return struct{}{}, os.Remove(path) })
}

func renewStamp(path string) (isRenewed bool, err error) {
	now := time.Now()
	if info, err := os.Stat(path); err == nil && now.Sub(info.ModTime()).Abs() < failureEvery {
		return false, nil
	}
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		return false, err
	}
	return true, os.Chtimes(path, now, now)
}
