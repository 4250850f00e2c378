package metaserver

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

const (
	// peersFile has one savedPeers as JSON. A server with a damaged table finds its group by it: the first metaserver of
	// a cluster has no --join. It may be missing or out of date.
	peersFile = "ashlar-peers.json"
	// peersEvery is the interval at which a server compares that file with its metadata.
	peersEvery = time.Second
)

// savedPeers has the addresses of the other members, and a second copy of the ids in the identity file.
type savedPeers struct {
	join.Servers
	Cluster protocol.ID `json:"cluster"`
	Server  protocol.ID `json:"server"`
}

// loadPeers returns the zero value if the file cannot be read.
func loadPeers(dir string) (saved savedPeers) {
	body, _ := os.ReadFile(filepath.Join(dir, peersFile))
	if json.Unmarshal(body, &saved) != nil {
		return savedPeers{}
	}
	return saved
}

func (p *savedPeers) addMembers(rows []*record.MetaMember) {
	for _, row := range rows {
		if row.GetId() != p.Server.String() {
			p.Client = append(p.Client, row.GetClientAddress())
			p.Admin = append(p.Admin, row.GetAdminAddress())
		}
	}
}

// save writes the file, unless it has this content already.
func (p savedPeers) save(dir string) error {
	body, err := json.Marshal(p)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, peersFile)
	if old, _ := os.ReadFile(path); bytes.Equal(old, body) {
		return nil
	}
	return durablefile.Replace(path, body)
}

// keepPeersFile keeps the file up to date until ctx is done. It stops the server if its disk was unmounted, because new
// files would end up in the mount point.
func (s *Server) keepPeersFile(ctx context.Context) {
	for {
		if _, err := os.Stat(filepath.Join(s.cfg.Dir, identityFile)); errors.Is(err, fs.ErrNotExist) {
			s.fail(protocol.Errorf(protocol.Disk, "%s has lost its file %s; if its disk was unmounted, mount it", s.cfg.Dir, identityFile))
			return
		}
		peers := savedPeers{Cluster: s.Cluster(), Server: s.identity.Server}
		rows, err := s.memberRows(ctx)
		// The table of a joining server is still empty.
		if err == nil && len(rows) > 0 {
			peers.addMembers(rows)
			_ = peers.save(s.cfg.Dir) // the next round tries again
		}
		if !sleep.For(ctx, peersEvery) {
			return
		}
	}
}
