package metaserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/credentials"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// Condition describes the folder of a stopped metaserver.
type Condition struct {
	replica.Condition
	// IsRecovering means that the next start begins a new group. HasCA means that the CA or its copy is usable.
	IsRecovering, HasCA bool
}

// Examine reads the folder, and changes nothing. With readAll, it checks the whole table. An error
// means that the folder could not be judged, or must not be used: it is a clone, or belongs to another cluster. cluster
// is zero if it is unknown.
func (f Folder) Examine(cluster protocol.ID, readAll bool) (c Condition, err error) {
	if err := refuseKnownCopy(f.Dir); err != nil {
		return c, err
	}
	id, damage := loadIdentity(f.Dir)
	_, noSuccessor := os.Stat(filepath.Join(f.Dir, successorFolder))
	if damage == nil && !id.Formed && (id.Generation == 0 || noSuccessor == nil) {
		return Condition{Condition: replica.Condition{Survivor: replica.Survivor{ID: id.Server.String()}}, IsRecovering: id.Restored}, nil
	}
	if errors.Is(damage, errNoIdentity) {
		damage = errors.New("the folder is missing or empty")
	}
	keys, err := atrest.OpenFolder(atrest.Dir(f.Dir), f.Keys)
	secrets := credentials.Folder{Dir: f.Dir, Key: keys.Key()}
	noCA := secrets.CheckAuthority(credentials.AuthorityFile)
	for _, cause := range []error{damage, err, noCA} {
		if errors.Is(cause, fs.ErrPermission) || protocol.KindOf(cause) == protocol.Unsupported {
			return c, cause
		}
	}
	if errors.Is(err, atrest.ErrLocked) {
		return c, err
	}
	damage = cmp.Or(damage, err, keys.CheckID(f.Dir, id.KeyID))
	if c.Condition, err = replica.Examine(replica.Config{Dir: filepath.Join(f.Dir, replicaFolder), Cluster: cluster, Key: keys.Key()}, readAll); err != nil {
		return c, err
	}
	switch {
	case damage != nil:
	case c.ID != "" && (c.ID != id.Server.String() || c.Cluster != id.Cluster):
		damage = fmt.Errorf("%s and the Raft log name different servers", identityFile)
	case !cluster.IsZero() && id.Cluster != cluster:
		return c, protocol.Errorf(protocol.WrongCluster, "%s is a metaserver of cluster %s, and its disk belongs to cluster %s; move that folder away", f.Dir, id.Cluster, cluster)
	case cluster.IsZero() && f.hasNoCertificate():
	case noCA != nil:
		damage = fmt.Errorf("%s: %w", credentials.AuthorityFile, noCA)
	}
	c.Damage = cmp.Or(metadamage.New(metadamage.Identity, f.Dir, damage), c.Damage)
	c.HasCA = noCA == nil || secrets.CheckAuthority(credentials.AuthorityCopy) == nil
	c.IsRecovering = id.Generation > 0 && c.Damage == nil
	return c, nil
}

// hasNoCertificate reports whether the folder shows no sign of a CA of the cluster's own. `ashlar metaserver` needs none.
func (f Folder) hasNoCertificate() bool {
	_, err := os.Stat(filepath.Join(f.Dir, join.FileName))
	return errors.Is(err, fs.ErrNotExist) && !credentials.HasAuthority(f.Dir)
}

// Draft is the folder of a new metaserver that is being built from what is left of others. Like the successor of a
// survivor (survivor.go), it has a new id and a new generation, which fence off the old group.
type Draft struct {
	*replica.Draft
	id      identity
	secrets credentials.Folder
	old     []credentials.Folder
}

// Rebuild builds the newest consistent metadata of the folders from in f, which must be empty. The folders are opened
// with keys, and not changed. The caller must call Close.
func (f Folder) Rebuild(ctx context.Context, cluster protocol.ID, from []string, keys atrest.Keys) (*Draft, error) {
	own, err := atrest.CreateFolder(atrest.Dir(f.Dir), f.Keys)
	if err != nil {
		return nil, err
	}
	d := &Draft{
		id:      identity{Format: featurelevel.Floor, Cluster: cluster, Server: securerandom.ID(), Restored: true, KeyID: own.Key().ID()},
		secrets: credentials.Folder{Dir: f.Dir, Key: own.Key()},
	}
	var replicas []replica.Config
	for _, dir := range from {
		folder, _ := atrest.OpenFolder(atrest.Dir(dir), keys) // without its key, each source in it is reported as unreadable
		cfg := replica.Config{Dir: filepath.Join(dir, replicaFolder), Cluster: cluster, Key: folder.Key()}
		if id, err := loadIdentity(dir); err == nil {
			cfg.ID = id.Server.String()
		}
		replicas, d.old = append(replicas, cfg), append(d.old, credentials.Folder{Dir: dir, Key: folder.Key()})
	}
	cfg := replica.Config{Dir: filepath.Join(f.Dir, replicaFolder), Cluster: cluster, ID: d.id.Server.String(), Key: own.Key()}
	if d.Draft, err = replica.NewDraft(ctx, cfg, replicas); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// Ending has what Draft.Complete cannot know.
type Ending struct {
	RaftAddress string
	// Seen is the highest version that anything else on the disks has seen.
	Seen protocol.Version
	// HasAllEntries means that the draft provably has every committed entry. Otherwise garbage collection is paused.
	HasAllEntries bool
	// Secrets are those of a backup, or nil.
	Secrets *record.Secrets
}

// Complete makes the folder one on which a server can start. It reports whether it had to make a new CA.
func (d *Draft) Complete(e Ending) (generation uint32, hasNewCA bool, err error) {
	row, err := state.ClusterRow(d.Table)
	if err != nil {
		return 0, false, err
	}
	authorities, err := state.Authorities(d.Table)
	if err != nil {
		return 0, false, err
	}
	isCurrent, hasNewCA, err := d.secrets.Rescue(d.old, e.Secrets, authorities)
	if err != nil {
		return 0, false, err
	}
	level := row.GetSettings().GetFeatureLevel()
	d.id.Format = max(d.id.Format, level)
	d.id.Generation = max(state.HighestGeneration(row), min(e.Seen.Generation, protocol.MaxMetGeneration)) + 1 + rand.Uint32N(mostSkipped)
	start := &record.StartGeneration{Generation: d.id.Generation, PausedClasses: state.HeldByRestore, ForgetAuthorities: !isCurrent}
	if e.HasAllEntries && level >= losslessLevel {
		start.Lossless, start.PausedClasses = true, 0
	}
	if err := d.Finish(e.RaftAddress, start); err != nil {
		return 0, false, err
	}
	return d.id.Generation, hasNewCA, d.id.save(d.secrets.Dir)
}
