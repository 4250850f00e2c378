package metaserver

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// checksumLevel is the format of a folder from which its Raft log has checksums.
	checksumLevel = 6
	// oldFilesTimeout bounds the check whether damaged files are still there.
	oldFilesTimeout = 200 * time.Millisecond
)

// markOwnFiles marks an error of one of these kinds as damage of the identity, the key or the CA. Only `ashlar server`
// knows that the folder is a metaserver's: a person may have named a wrong one.
func (cfg Config) markOwnFiles(err error, kinds ...protocol.Kind) error {
	if cfg.Machine == "" || cfg.RestoreFrom != "" || !slices.Contains(kinds, protocol.KindOf(err)) {
		return err
	}
	return metadamage.New(metadamage.Identity, cfg.Dir, err)
}

// repairs has the folder's repairs in memory, so that a request for them does not wait for a disk that hangs.
type repairs struct {
	mu    sync.Mutex
	known []metadamage.Repair
	reads hung.Guard
}

// load also reads why earlier folders of this disk were moved aside.
func (r *repairs) load(dir string) {
	known := metadamage.Repairs(dir)
	folders, _ := metadamage.ListAside(dir)
	for _, folder := range folders {
		if theirs := metadamage.Repairs(folder); len(theirs) > 0 && theirs[len(theirs)-1].OldFiles == folder {
			known = append(known, theirs[len(theirs)-1])
		}
	}
	slices.SortStableFunc(known, func(a, b metadamage.Repair) int { return a.Time.Compare(b.Time) })
	r.mu.Lock()
	defer r.mu.Unlock()
	r.known = known
}

// recordRepair ignores damage that it knows: a deleted entry reappears at each start until its whole segment is deleted.
func recordRepair(dir string, now time.Time, damage error) error {
	text := metadamage.Of(damage).Error()
	if slices.ContainsFunc(metadamage.Repairs(dir), func(r metadamage.Repair) bool { return r.Damage == text }) {
		return nil
	}
	return metadamage.Record(dir, metadamage.Repair{Time: now, Damage: text})
}

func (s *Server) noteRepair(damage error) {
	if err := recordRepair(s.cfg.Dir, s.cfg.now(), damage); err != nil {
		s.cfg.Logger.Warn("a repair was not recorded, so `ashlar doctor` does not show it", "error", err)
	}
	s.repairs.load(s.cfg.Dir)
}

// askRepairs returns the repairs of the metaserver id at addr; none if it does not respond.
func (s *Server) askRepairs(ctx context.Context, id, addr string) []*pb.MetadataRepair {
	if id == s.ID() {
		return s.listRepairs()
	}
	var list pb.MemberListAnswer
	err := s.pinger.Call(ctx, addr, protocol.PathMemberList, &pb.MemberListRequest{Level: pb.Level_LEVEL_STALE}, &list)
	if err != nil || list.GetAnsweredBy() != id {
		return nil
	}
	return list.GetRepairs()
}

func (s *Server) listRepairs() (out []*pb.MetadataRepair) {
	s.repairs.mu.Lock()
	known := s.repairs.known
	s.repairs.mu.Unlock()
	for _, r := range known {
		one := &pb.MetadataRepair{UnixMs: r.Time.UnixMilli(), Folder: cmp.Or(r.Folder, s.cfg.Dir), Damage: r.Damage}
		if r.OldFiles != "" && !s.repairs.isDeleted(r.OldFiles) {
			one.OldFiles = r.OldFiles
		}
		out = append(out, one)
	}
	return out
}

func (r *repairs) isDeleted(path string) bool {
	_, err := hung.Call(&r.reads, oldFilesTimeout, func() (fs.FileInfo, error) { return os.Stat(path) })
	return errors.Is(err, fs.ErrNotExist)
}
