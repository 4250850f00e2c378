package role

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// CheckJoin refuses a --join that does not fit the cluster of the folders, which is zero for a new server.
func (p *Process) CheckJoin(ctx context.Context, cluster protocol.ID, folders []string, token string) error {
	j := diagnosis.Joining{Cluster: cluster, Folders: monitor.MakeAbsolute(folders), Token: token, Place: p.cfg.Place}
	for _, address := range p.cfg.Join {
		j.Join = append(j.Join, []string{address})
	}
	if p.cfg.Role == diagnosis.Metaserver && !cluster.IsZero() {
		peers, err := hung.Call(new(hung.Guard), disks.Timeout, func() (join.Servers, error) { return monitor.ReadPeers(folders[0]) })
		isKnown := err == nil || errors.Is(err, fs.ErrNotExist)
		j.Peers, j.NeedsNoToken = peers.Admin, isKnown && !disks.Exists(filepath.Join(folders[0], join.FileName))
	}
	return j.Check(ctx, p.cfg.Logger)
}

// CheckJoinOfFolders is CheckJoin for the cluster that the server's folders belong to.
func (p *Process) CheckJoinOfFolders(ctx context.Context, token string) error {
	return p.CheckJoin(ctx, p.cfg.ReadCluster(), p.cfg.Folders, token)
}

// FormerCluster returns the cluster that this server has last served. It is zero if no record says that.
func (p *Process) FormerCluster() protocol.ID { return p.snapshot().Cluster }

// RefuseMistypedFolder fails if a metaserver would join with an empty folder, although the folder of the member at its
// address is still there. The cluster cannot refuse that, because a metaserver that has lost its folder takes its old
// place unattended.
func (p *Process) RefuseMistypedFolder(token string) error {
	parsed, err := join.ParseToken(token)
	if err != nil {
		return nil // only a token names the cluster
	}
	member, isFound := p.findMember()
	if !isFound {
		return nil
	}
	saved, err := join.Load(filepath.Join(member.Folders[0], join.FileName))
	if err != nil || saved.Authority != parsed.Pin || monitor.HasFilesOf(p.cfg.Role, p.cfg.Folders[0]) {
		return nil
	}
	return protocol.Errorf(protocol.InvalidArgument,
		"%s is empty, and the metaserver at this address has its data in %s; check --dir. To replace that metaserver, start once with --format",
		p.cfg.Folders[0], member.Folders[0])
}

// NameMemberFolders adds to the refusal of a blockserver where the one at its address has its data.
func (p *Process) NameMemberFolders(err error) error {
	kind := protocol.KindOf(err)
	if kind != protocol.PreconditionFailed && kind != protocol.Removed {
		return err
	}
	member, isFound := p.findMember()
	if !isFound {
		return err
	}
	other := ""
	if kind == protocol.Removed {
		other = ". If that was the mistake, move " + strings.Join(p.cfg.Folders, ", ") + " elsewhere, and repeat this line, with a new --token if the cluster takes them"
	}
	return protocol.Errorf(kind,
		"%s. The blockserver at this address has its data in %s%s", protocol.AsError(err).Detail, strings.Join(member.Folders, ", "), other)
}

// findMember is monitor.Start.FindMember. A disk that hangs proves nothing.
func (p *Process) findMember() (monitor.Record, bool) {
	if p.cfg.Memory == "" {
		return monitor.Record{}, false
	}
	member, _ := hung.Call(new(hung.Guard), disks.Timeout, func() (monitor.Record, error) { return p.cfg.FindMember(p.cfg.Memory), nil })
	return member, member.HasServed
}

// PathInvitation is the command of package control that returns the *Invitation of this run of a metaserver, or nil.
const PathInvitation = "/invitation"

// PathRecoveryKey is the command of package control that passes a public key to PutRecoveryKey of that Invitation.
const PathRecoveryKey = "/recovery-key"

// Invitation is what a metaserver offers after it has started a new cluster.
type Invitation struct {
	metaserver.Invitation
	IsEncrypted bool
	// RecoveryKeyFile has the recovery key, if that could not be printed.
	RecoveryKeyFile string
}
