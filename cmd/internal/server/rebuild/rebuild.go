// Package rebuild finds the newest backup of the metadata on the blockservers, and writes it to a file, beside a report
// of what it lacks. It is for the loss of every metaserver. Package repair rebuilds the metadata of a server in place.
package rebuild

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/cmd/internal/recovery/lossreport"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// Config says where the backup is, and how it is written.
type Config struct {
	// Folders are those of stopped servers. Servers are addresses of blockservers, or hosts with ports from BasePort.
	Folders, Servers []string
	BasePort         int
	// Generation limits the search to the backups of that generation, unless it is 0.
	Generation              uint32
	IsPlain, WithoutSecrets bool
}

// ToFile writes the file and its report. If both are complete, it returns a result, even with an error.
func (r *Config) ToFile(ctx context.Context, a *app.App, file string, keys atrest.Keys) (_ *Result, err error) {
	defer r.giveFoldersBack(a)
	sources, err := r.OpenSources(ctx, a, keys)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, inventory.CloseAll(sources)) }()
	search, err := backup.FindDespiteFailures(ctx, sources, a.Screen.Notef)
	if err != nil {
		return nil, err
	}
	found, usable := search.Manifests, search.Usable
	wanted := slices.DeleteFunc(slices.Clone(found), func(m protocol.Manifest) bool {
		return r.Generation != 0 && m.Version.Generation != r.Generation
	})
	if len(wanted) == 0 && len(found) > 0 {
		return nil, protocol.Errorf(protocol.NotFound,
			"these blockservers have no backup of generation %d, only versions from %s to %s; change --of-generation, or leave it out",
			r.Generation, found[len(found)-1].Version, found[0].Version)
	}
	fetched, taken, err := fetchNewestBackup(ctx, a, usable, wanted, file)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, fetched.Close()) }()
	if r.WithoutSecrets {
		fetched.DropSecrets()
	}
	noteUnopenedSecrets(a, fetched.Checked().Secrets, keys)
	public, err := keyOfRebuilt(fetched, keys, r.IsPlain)
	if err != nil {
		return nil, err
	}
	if err := fetched.Save(file, public); err != nil {
		return nil, err
	}
	out := &Result{
		File: file, Cluster: taken.Cluster.String(), Made: taken.Time,
		Generation: nextGeneration(found[0], sources), Report: file + ".report",
		ManifestErrors: search.Failures, FoundNodes: countDistinctNodes(usable),
	}
	if public != nil {
		out.EncryptedFor = sealed.NameOf(public)
	}
	if out.Loss, err = writeLossReport(ctx, out.Report, fetched, search); err != nil {
		return nil, err
	}
	return out, nil
}

// countDistinctNodes counts a node once even if its host has two names, so that the duplicate cannot mask a missing
// node.
func countDistinctNodes(sources []inventory.Source) (count int) {
	seen := map[protocol.NodeID]bool{}
	for _, s := range sources {
		// A folder source has no node id.
		if s.Node() == 0 || !seen[s.Node()] {
			seen[s.Node()], count = true, count+1
		}
	}
	return count
}

// OpenSources opens the folders and the servers. The caller closes them.
func (r *Config) OpenSources(ctx context.Context, a *app.App, keys atrest.Keys) ([]inventory.Source, error) {
	certificate, err := a.Trust()
	if err != nil && len(r.Servers) > 0 {
		return nil, err
	}
	folders, absent := disks.FindBlockFolders(r.Folders)
	for _, disk := range absent {
		a.Screen.Notef("%s is left out: it is not in that folder; if you have it, name it with --data", disk)
	}
	sources, err := inventory.OpenFolders(folders, keys, nil)
	for _, server := range r.Servers {
		if err == nil {
			var found []inventory.Source
			found, err = r.openServers(ctx, a, server, certificate)
			sources, err = append(sources, found...), app.WithHint(err, "start that blockserver, or name its data folders with --data")
		}
	}
	if err != nil {
		return nil, errors.Join(err, inventory.CloseAll(sources))
	}
	return sources, nil
}

// giveFoldersBack leaves no file in the folders that only root can read.
func (r *Config) giveFoldersBack(a *app.App) {
	folders, _ := disks.FindBlockFolders(r.Folders) // OpenSources names the absent ones
	for _, folder := range folders {
		if err := disks.GiveBlocksToOwner(folder); err != nil {
			a.Screen.Notef("ashlar: warning: files in %s may now belong to root; give them back with `chown -R`: %v", folder, err)
		}
	}
}

// openServers opens the blockserver at an address, or all those of a host.
func (r *Config) openServers(
	ctx context.Context, a *app.App, server string, certificate *trust.Source,
) (sources []inventory.Source, err error) {
	if _, _, err := net.SplitHostPort(server); err == nil {
		s, err := inventory.OpenServer(ctx, server, certificate)
		if err != nil {
			return nil, err
		}
		return []inventory.Source{s}, nil
	}
	var names []string
	last := error(protocol.Errorf(protocol.Unavailable, "no blockserver responds on %s at the ports of --base-port %d", protocol.Quote(server), r.BasePort))
	for _, address := range ports.FindOpenBlockservers(ctx, strings.Trim(server, "[]"), r.BasePort) {
		s, err := inventory.OpenServer(ctx, address, certificate)
		if err != nil {
			a.Screen.Notef("%s is left out: %v", address, err)
			last = err
			continue
		}
		sources, names = append(sources, s), append(names, address)
	}
	if len(sources) == 0 {
		return nil, last
	}
	a.Screen.Notef("%s has the blockservers %s", server, strings.Join(names, " "))
	return sources, nil
}

// fetchNewestBackup reads the newest complete metadata backup. It fails if the output file already exists.
func fetchNewestBackup(
	ctx context.Context, a *app.App, sources []inventory.Source, found []protocol.Manifest, file string,
) (*backup.Fetched, protocol.Manifest, error) {
	if _, err := os.Lstat(file); !errors.Is(err, fs.ErrNotExist) {
		return nil, protocol.Manifest{}, protocol.Errorf(protocol.InvalidArgument, "%s exists, and rebuild overwrites nothing; choose another name",
			protocol.Quote(file))
	}
	return backup.FetchNewest(ctx, sources, found, file, func(m protocol.Manifest, err error) {
		a.Screen.Notef("the backup of version %s cannot be used: %v", m.Version, err)
	})
}

// nextGeneration returns the recovery generation (the epoch that each restore raises) for the rebuilt metadata: above
// the backup's and above all that the sources have seen. A damaged source may report an implausibly high one, so each
// report is capped at the maximum that metaservers accept from a blockserver.
func nextGeneration(taken protocol.Manifest, sources []inventory.Source) uint32 {
	highest := taken.Version.Generation
	for _, s := range sources {
		highest = max(highest, min(s.HighestSeen().Generation, protocol.MaxMetGeneration))
	}
	return highest + 1
}

// writeLossReport writes the report, with one line for each loss.
func writeLossReport(ctx context.Context, path string, fetched *backup.Fetched, search backup.Search) (loss backup.Loss, err error) {
	var head []string
	for _, failure := range search.Failures {
		head = append(head, "unreadable manifest on "+text.SafeName(failure))
	}
	err = lossreport.Write(path, head, func(tell backup.Teller) (err error) {
		loss, err = fetched.FindLosses(ctx, search.Usable, search.Manifests, tell)
		return err
	})
	return loss, err
}

// Result is what `ashlar rebuild -o json` prints.
type Result struct {
	// File is the rebuilt metadata backup. Generation is the lowest recovery generation (a counter that each restore
	// raises) with which a metaserver can start from it.
	File       string    `json:"file"`
	Generation uint32    `json:"generation"`
	Cluster    string    `json:"cluster"`
	Made       time.Time `json:"made"`
	// EncryptedFor is the last characters of the recovery key that decrypts File; empty if File is unencrypted.
	EncryptedFor string `json:"encrypted_for_recovery_key,omitempty"`
	// Report is the file that lists what was lost.
	Report string      `json:"report"`
	Loss   backup.Loss `json:"loss"`
	// ManifestErrors has a message for each blockserver that could not read all its manifests.
	ManifestErrors []string `json:"manifest_errors,omitempty"`
	FoundNodes     int      `json:"-"`
}

// noteUnopenedSecrets warns if the recovery key that the operator has supplied is not the one of the backup.
func noteUnopenedSecrets(a *app.App, secrets *sealed.Secrets, shown atrest.Keys) {
	if secrets == nil || shown.Recovery == nil {
		return
	}
	if name := sealed.NameOf(shown.Recovery.PublicKey().Bytes()); name != secrets.KeyName() {
		a.Screen.Notef("your recovery key ends in %s, but a restore of this backup needs the one that ends in %s. If that is lost, "+
			"run rebuild again with --without-secrets; the restore then makes a new CA", name, secrets.KeyName())
	}
}

// keyOfRebuilt returns the public key with which to encrypt the backup file, or nil. It chooses the recovery key that
// encrypts the backup's secrets, so that one key opens the whole file. If there are no secrets, it prefers the key that
// the operator has supplied, because the backup's key may be lost.
func keyOfRebuilt(fetched *backup.Fetched, shown atrest.Keys, plain bool) ([]byte, error) {
	isEncrypted, public, err := fetched.Encryption()
	switch {
	case err != nil || plain || !isEncrypted:
		return nil, err
	case shown.Recovery != nil && fetched.Checked().Secrets == nil:
		return shown.Recovery.PublicKey().Bytes(), nil
	case len(public) == 0:
		return nil, protocol.Errorf(protocol.PreconditionFailed,
			"the cluster is encrypted, but had no recovery key when this backup was made; name a later one with --recovery-key-file to encrypt the file for it, or add --plain")
	}
	return public, nil
}
