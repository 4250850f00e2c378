package miniofolder

import (
	"context"
	"debug/buildinfo"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
)

// An idle MinIO holds no lock, but tests each drive with a write every 15 seconds.
const longestSilence, pollInterval = 20 * time.Second, 250 * time.Millisecond

// activity summarizes the folders .minio.sys/tmp, which change with every start, upload and drive test.
type activity struct {
	sum  uint64
	last time.Time
}

func (a *activity) add(info fs.FileInfo) {
	a.sum += xxhash.Sum64String(fmt.Sprint(info.Name(), info.ModTime().UnixNano()))
	if info.ModTime().After(a.last) {
		a.last = info.ModTime()
	}
}

// readActivity fails only if no drive can be read, because parity may cover the others.
func (s *Store) readActivity() (a activity, err error) {
	failed := 0
	for _, folder := range s.layout.Folders {
		err = a.addFolder(filepath.Join(folder, systemFolder, "tmp"))
		if err != nil && !isAbsent(err) {
			failed++
		}
	}
	if failed == len(s.layout.Folders) {
		return a, asFailure(err)
	}
	return a, nil
}

func (a *activity) addFolder(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	a.add(info)
	for entry, err := range readFolder(path) {
		if err == nil {
			info, err = entry.Info()
		}
		if err != nil {
			return err
		}
		a.add(info)
	}
	return nil
}

// LastStart returns a text that changes whenever MinIO runs. It may also change when the folders are copied.
func (s *Store) LastStart() (string, error) {
	a, err := s.readActivity()
	return fmt.Sprintf("%016x", a.sum), err
}

// LastActive returns when MinIO has last run, by the dates of its files, or zero.
func (s *Store) LastActive() time.Time { return s.opened.last }

// LastStartOfDrives is LastStart for each drive that can be read. The loss of a drive does not change the other texts.
func (s *Store) LastStartOfDrives() (starts []string) {
	for _, folder := range s.layout.Folders {
		var a activity
		if a.addFolder(filepath.Join(folder, systemFolder, "tmp")) == nil {
			starts = append(starts, fmt.Sprintf("%08x", uint32(a.sum)))
		}
	}
	return starts
}

// CheckStopped returns ErrRunning if MinIO has been active since Open, and ErrDrives if a drive has disappeared. What was
// read is complete only if this passes afterwards.
func (s *Store) CheckStopped() error {
	for _, folder := range s.layout.Folders {
		if !IsDrive(folder) {
			return fail(ErrDrives, "MinIO's drive %s has disappeared; mount it, and try again", folder)
		}
	}
	a, err := s.readActivity()
	if err == nil && a.sum != s.opened.sum {
		return fail(ErrRunning, "MinIO is still running on %s, since its files there keep changing; stop it, and try again", s.layout.Folders[0])
	}
	return err
}

// awaitSilence finds a running MinIO early. The clock only decides how long to look; CheckStopped needs none.
func (s *Store) awaitSilence(ctx context.Context) (err error) {
	if id := findProcess(s.layout.Folders); id != "" {
		return fail(ErrRunning, "MinIO is still running on %s, as process %s; stop it, and try again", s.layout.Folders[0], id)
	}
	s.opened, err = s.readActivity()
	if err != nil || slices.ContainsFunc(s.layout.Folders, s.showsShutdown) {
		return err
	}
	for left := longestSilence - max(0, time.Since(s.opened.last)); left > 0 && err == nil; left -= pollInterval {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pollInterval):
			err = s.CheckStopped()
		}
	}
	return err
}

// showsShutdown looks for the file that recent releases write when they stop.
func (s *Store) showsShutdown(folder string) bool {
	info, err := os.Stat(filepath.Join(folder, systemFolder, "buckets", ".heal", "mrf", "list.bin"))
	return err == nil && !info.ModTime().Before(s.opened.last)
}

var ellipsis = regexp.MustCompile(`\{(\w+)\.\.\.\w+\}`)

// findProcess returns the id of a MinIO whose arguments name one of the folders, if /proc shows one.
func findProcess(folders []string) string {
	processes, _ := filepath.Glob("/proc/[0-9]*") // The pattern is valid.
	for _, process := range processes {
		line, _ := os.ReadFile(process + "/cmdline") // The process may have ended.
		args := strings.Split(string(line), "\x00")
		if !slices.Contains(args, "server") || !strings.Contains(args[0], "minio") {
			continue
		}
		// Ashlar itself can run under the name minio, with the same arguments.
		build, err := buildinfo.ReadFile(process + "/exe")
		if err == nil && strings.HasSuffix(build.Path, "/minio") &&
			slices.ContainsFunc(args, func(arg string) bool { return namesFolder(process, arg, folders) }) {
			return filepath.Base(process)
		}
	}
	return ""
}

func namesFolder(process, arg string, folders []string) bool {
	base := "cwd"
	if filepath.IsAbs(arg) {
		base = "root"
	}
	named, err := os.Stat(process + "/" + base + "/" + ellipsis.ReplaceAllString(arg, "$1"))
	return arg != "" && err == nil && slices.ContainsFunc(folders, func(folder string) bool {
		info, err := os.Stat(folder)
		return err == nil && os.SameFile(named, info)
	})
}
