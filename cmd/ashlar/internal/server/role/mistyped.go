package role

import (
	"path/filepath"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/monitor"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// RefuseMistypedFolder fails if a metaserver would join with an empty folder, although the folder of the member at its
// address is still there. The leader would put the new member in that one's place. A disk that hangs proves nothing.
func (p *Process) RefuseMistypedFolder(token string) error {
	parsed, err := join.ParseToken(token)
	if err != nil || p.cfg.Memory == "" {
		return nil // only a token names the cluster, and only the records know earlier starts
	}
	find := func() (string, error) { return p.findMemberFolder(parsed), nil }
	former, _ := hung.Call(new(hung.Guard), disks.Timeout, find)
	if former == "" {
		return nil
	}
	return protocol.Errorf(protocol.InvalidArgument,
		"%s is empty, and the metaserver at this address has its data in %s; check --dir. To replace that metaserver, start once with --format",
		p.cfg.Folders[0], former)
}

// findMemberFolder returns the other folder with which a member of the token's cluster has served at this address; ""
// if there is none, or this start has a folder with data.
func (p *Process) findMemberFolder(token join.Token) string {
	if monitor.HasFilesOf(p.cfg.Role, p.cfg.Folders[0]) {
		return ""
	}
	for _, r := range monitor.ReadRoles(p.cfg.Memory) {
		isAtThisAddress := r.Role == p.cfg.Role && r.Address == p.cfg.Address
		if !isAtThisAddress || !r.HasServed || r.IsRemoved || len(r.Folders) == 0 {
			continue
		}
		saved, err := join.Load(filepath.Join(r.Folders[0], join.FileName))
		if err == nil && saved.Authority == token.Pin {
			return r.Folders[0]
		}
	}
	return ""
}
