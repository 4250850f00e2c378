package repair

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/cmd/internal/recovery/lossreport"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/health/verdict"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/internal/text/namelist"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/credentials"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

// buildMetaFolder builds the new folder and the report in scratch, and describes them in out. It takes the newest of
// the tables, snapshots, logs and backups on the disks.
func (rp *repairer) buildMetaFolder(ctx context.Context, x *examined, target *disks.Disk, scratch string, out *Rebuilt) (err error) {
	folder := metaserver.Folder{Dir: filepath.Join(scratch, disks.MetaFolder), Keys: rp.disks.RoleKeys(target)}
	draft, err := folder.Rebuild(ctx, rp.disks.Record().Cluster, rp.listAllMetaFolders(), rp.keys)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, draft.Close()) }()

	blocks, unread := OpenBlocks(rp.disks)
	defer func() { _ = inventory.CloseAll(blocks) }()
	search := findBackups(ctx, blocks)
	fetched, err := rp.compareBackups(ctx, draft, search, scratch)
	if fetched != nil {
		defer fetched.Close()
	}
	if err != nil {
		return err
	}
	ending := metaserver.Ending{RaftAddress: net.JoinHostPort(rp.disks.FormerHost(), strconv.Itoa(rp.formerBasePort()+ports.Raft))}
	ending.Secrets = credentials.DecodeSpare(rp.disks.ReadSpareSecrets())
	if fetched != nil && fetched.Checked().Secrets != nil && rp.keys.Recovery != nil {
		ending.Secrets, err = fetched.Checked().Secrets.Open(sealed.KeyWith(rp.keys.Recovery))
		if err != nil {
			return err
		}
	}

	out.Sources, out.Chosen = draft.Sources, draft.Chosen
	if draft.Chosen == nil {
		return protocol.Errorf(protocol.NotFound, "nothing was changed: these disks have no usable table, snapshot, log or backup. "+
			"Keep them, and restore a file of `ashlar cluster backup` or an export (docs/recover/restore.md)")
	}
	ending.Seen, err = findHighestVersion(x, draft, search)
	if err != nil {
		return err
	}
	err = rp.completeDraft(x, draft, ending, slices.Concat(unread, search.Failures), out)
	if err != nil || len(out.Losses) == 0 {
		return err
	}
	return lossreport.Write(filepath.Join(scratch, lossReport), out.Losses, func(tell backup.Teller) error {
		if x.facts.HasOtherMachines() {
			return nil // their blocks would all count as missing
		}
		loss, err := backup.FindLossesOf(ctx, draft.Table, scratch, search, tell)
		loss.Version = out.Chosen.Version
		out.Blocks = &loss
		return err
	})
}

// findHighestVersion returns the highest version that the blockservers, the draft or a backup know to have existed.
func findHighestVersion(x *examined, draft *metaserver.Draft, search backup.Search) (protocol.Version, error) {
	row, err := state.ClusterRow(draft.Table)
	if err != nil {
		return protocol.Version{}, err
	}
	highest := x.seen.Max(state.VersionFromPB(row.GetMet()))
	if len(search.Manifests) > 0 {
		highest = highest.Max(search.Manifests[0].Version)
	}
	return highest, nil
}

// completeDraft makes the draft a metaserver's folder, and lists in out what that may lack. unread says where no backup
// could be looked for.
func (rp *repairer) completeDraft(x *examined, draft *metaserver.Draft, ending metaserver.Ending, unread []string, out *Rebuilt) error {
	chosen := draft.Chosen
	built := verdict.Draft{
		Position: verdict.Position{Version: chosen.Version, Term: chosen.Term, Index: chosen.Index},
		Seen:     ending.Seen, IsBehindWitness: rp.isBehindWitness(chosen.Version, chosen.Index),
	}
	ending.HasAllEntries = !x.findRisks(built).Has(verdict.MayLoseChanges)
	generation, hasNewCA, err := draft.Complete(ending)
	if err != nil {
		return err
	}
	out.Generation = generation
	built.HasCA = !hasNewCA
	risks := x.findRisks(built)
	out.PausesGC = risks.Has(verdict.MayLoseChanges)
	if out.PausesGC {
		out.Losses = x.describeLoss(chosen, risks.Has(verdict.MayBeOlderCopy), unread)
	}
	if risks.Has(verdict.LosesCA) {
		out.Losses = append(out.Losses, "the CA: each access key needs a new secret, and other machines and clients must join again. "+
			"To keep it, add --recovery-key-file, which opens the copy in the backup")
	}
	return nil
}

// listAllMetaFolders returns the folders in use, and then those that were moved aside.
func (rp *repairer) listAllMetaFolders() []string {
	var used, former []string
	for _, d := range rp.disks.All() {
		dirs, _ := disks.ListMetaFolders(d.Path)
		if slices.Contains(dirs, d.File(disks.MetaFolder)) {
			used = append(used, d.File(disks.MetaFolder))
		}
		slices.Reverse(dirs)
		former = append(former, dirs...)
	}
	return namelist.Merge(used, former)
}

// OpenBlocks opens the folders of this machine's blockservers. It leaves out those that cannot be read, and says why.
func OpenBlocks(set *disks.Set) (sources []inventory.Source, failures []string) {
	for _, d := range set.DataDisks() {
		s, err := inventory.OpenReadOnly(d.File(disks.BlocksFolder), set.Config().Keys)
		d.GiveBlockLock()
		if err != nil {
			failures = append(failures, err.Error())
			continue
		}
		sources = append(sources, s)
	}
	return sources, failures
}

// findBackups cannot fail, because a rebuild may need no backup. The result lists what could not be read.
func findBackups(ctx context.Context, blocks []inventory.Source) backup.Search {
	search, err := backup.FindDespiteFailures(ctx, blocks, func(string, ...any) {})
	if err != nil {
		return backup.Search{Usable: blocks, Failures: []string{err.Error()}}
	}
	return search
}

// compareBackups gives the draft the newest complete backup, if that can improve it. The result may be nil.
func (rp *repairer) compareBackups(ctx context.Context, draft *metaserver.Draft, search backup.Search, scratch string) (fetched *backup.Fetched, err error) {
	for _, manifest := range search.Manifests {
		isNewer := draft.Chosen == nil || draft.Chosen.Version.Less(manifest.Version)
		// An older backup may be the base for the entries of a log, and the recovery key opens its copy of the CA.
		mayHelp := isNewer || draft.HasUnusedEntries() || rp.keys.Recovery != nil
		if fetched != nil || !mayHelp {
			draft.SkipBackup(manifest, nil)
			continue
		}
		fetched, err = backup.Fetch(ctx, search.Usable, manifest, filepath.Join(scratch, "backup"))
		if kind := protocol.KindOf(err); kind == protocol.NotFound || kind == protocol.Corrupt {
			draft.SkipBackup(manifest, err)
			continue
		}
		if err == nil {
			err = draft.AddBackup(ctx, fetched.Table(), manifest.Time)
		}
		if err != nil {
			return fetched, err
		}
	}
	return fetched, nil
}

// describeLoss says which changes the chosen source may lack, and where they may be found.
func (x *examined) describeLoss(chosen *replica.Source, isBehind bool, unread []string) []string {
	changes := "all changes after version " + chosen.Version.String()
	if !chosen.Written.IsZero() {
		changes += " of " + text.Time(chosen.Written.Local())
	}
	if !isBehind {
		changes += ", if there were any: the end of the log is not certain"
	}
	losses := []string{changes}
	if len(x.missing) > 0 {
		losses = append(losses, "any newer metadata on "+disks.Describe(x.missing)+"; mount it and name it if you can")
	}
	if len(x.others) > 0 {
		losses = append(losses, "any newer metadata of the metaservers at "+strings.Join(x.others, ", ")+"; run `ashlar doctor` there first")
	}
	for _, why := range unread {
		losses = append(losses, "any newer backup where none can be read: "+why)
	}
	return losses
}
