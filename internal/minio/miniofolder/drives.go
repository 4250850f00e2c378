package miniofolder

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// set has the drives of an erasure set by position.
type set []drive

type drive struct {
	// folder is empty if the drive is missing.
	folder string
	// healing means that MinIO was still filling this drive, so the absence of a file says nothing.
	healing bool
}

// isEnough reports whether so many drives include one of every write quorum, which is more than half of the set.
func (s set) isEnough(drives int) bool { return 2*drives >= len(s) }

func (s set) isMajority(drives int) bool { return 2*drives > len(s) }

// outvotes reports whether something is a leftover of a failed write, or of a delete that some drives missed.
func (s set) outvotes(have, lack int) bool { return lack > have && s.isEnough(lack) }

func (d drive) isComplete() bool { return d.folder != "" && !d.healing }

// errGone ends a lookup or a walk, since no single object or folder is at fault.
var errGone = fail(ErrDrives, "too many of MinIO's drives have disappeared; mount them")

// isGone reports whether a drive has disappeared or died since Open. It may then look empty, which must not count as a vote.
func (d drive) isGone() bool { return !isFile(formatPath(d.folder)) }

type driveFormat struct {
	Version, Format, ID string
	FS                  struct{ Version string }
	XL                  struct {
		Version, This string
		Sets          [][]string
	}
	folder string
	// pool is equal for the drives of one pool.
	pool string
}

func formatPath(folder string) string { return filepath.Join(folder, systemFolder, "format.json") }

// IsDrive reports whether MinIO has formatted a folder. It is also true if that cannot be ruled out.
func IsDrive(folder string) bool {
	_, folderErr := os.Stat(filepath.Join(folder, systemFolder))
	_, err := os.Stat(formatPath(folder))
	return folderErr == nil && !isAbsent(err)
}

func parseFormat(text []byte) (f driveFormat, err error) {
	if json.Unmarshal(text, &f) != nil {
		return f, errMalformed
	}
	switch {
	case f.Version == "1" && f.Format == "fs" && (f.FS.Version == "1" || f.FS.Version == "2"):
		f.XL.This, f.XL.Sets = f.ID, [][]string{{f.ID}}
	case f.Version == "1" && (f.Format == "xl" || f.Format == "xl-single") && f.XL.Version == "3":
	default:
		return f, unknownFormat("drives in format %.20q, version %.20q", f.Format, f.Version+"/"+f.XL.Version+f.FS.Version)
	}
	isOdd := func(ids []string) bool { return len(ids) == 0 || len(ids) > maxSetSize }
	if slices.ContainsFunc(f.XL.Sets, isOdd) || !slices.Contains(slices.Concat(f.XL.Sets...), f.XL.This) {
		return f, errMalformed
	}
	f.pool = fmt.Sprint(f.ID, f.XL.Sets)
	return f, nil
}

func readFormat(folder string) (driveFormat, error) {
	text, err := readDocument(formatPath(folder))
	if err != nil {
		return driveFormat{}, err
	}
	f, err := parseFormat(text)
	if err != nil {
		return f, fmt.Errorf("%s: %w", formatPath(folder), err)
	}
	f.folder = folder
	return f, nil
}

func (s *Store) findDrives() error {
	var formats []driveFormat
	var unreadable error
	for _, folder := range s.config.Folders {
		f, err := readFormat(filepath.Clean(folder))
		switch {
		case err == nil:
			formats = append(formats, f)
		case errors.Is(err, fs.ErrPermission):
			return fail(ErrDrives, "%w; run as the user that MinIO ran as", err)
		case !isAbsent(err):
			unreadable = asFailure(err)
		}
	}
	if formats == nil {
		return cmp.Or(unreadable, fail(ErrNoStore, "there is no %s/format.json in %q; name the folders that `minio server` was given", systemFolder, s.config.Folders))
	}
	if err := s.arrange(formats); err != nil {
		return errors.Join(err, unreadable)
	}
	if s.layout.Missing == 0 {
		return unreadable // It belongs to none of these sets, so their parity does not cover it.
	}
	return nil
}

// arrange builds the sets. format.json has no checksum, so each pool is as most of its drives describe it.
func (s *Store) arrange(formats []driveFormat) error {
	votes, folders := map[string]int{}, map[string]string{}
	for _, f := range formats {
		if other, twice := folders[f.XL.This]; twice {
			return fail(ErrDrives, "%s and %s are the same drive of MinIO, or copies of it; name only one", other, f.folder)
		}
		folders[f.XL.This] = f.folder
		votes[f.pool]++
	}
	slices.SortStableFunc(formats, func(x, y driveFormat) int { return cmp.Or(votes[y.pool]-votes[x.pool], cmp.Compare(x.pool, y.pool)) })
	first := formats[0]
	s.layout = Layout{ID: first.ID, FS: first.Format == "fs"}
	placed := map[string]bool{}
	for _, f := range formats {
		if placed[f.XL.This] {
			continue
		}
		if f.ID != first.ID || f.Format != first.Format {
			return fail(ErrDrives, "%s and %s belong to different MinIO deployments; import one at a time", first.folder, f.folder)
		}
		s.layout.Pools++
		for _, ids := range f.XL.Sets {
			found := s.addSet(ids, folders)
			if !s.sets[len(s.sets)-1].isEnough(found) {
				return fail(ErrDrives, "only %d of the %d drives of an erasure set are usable in the pool of %s; mount and name all drives, also those of other machines",
					found, len(ids), f.folder)
			}
			for _, id := range ids {
				placed[id] = true
			}
		}
	}
	return nil
}

func (s *Store) addSet(ids []string, folders map[string]string) (complete int) {
	drives := make(set, len(ids))
	for position, id := range ids {
		folder, found := folders[id]
		if !found {
			s.layout.Missing++
			continue
		}
		drives[position] = drive{folder, len(ids) > 1 && isFile(filepath.Join(folder, systemFolder, "buckets", ".healing.bin"))}
		s.layout.Folders = append(s.layout.Folders, folder)
		if drives[position].isComplete() {
			complete++
		}
	}
	s.sets = append(s.sets, drives)
	s.layout.Sets++
	return complete
}
