package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/lossreport"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/ports"
	"github.com/ashlar/ashlar/cmd/backup"
	"github.com/ashlar/ashlar/cmd/inventory"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// rebuild has the flags of `ashlar rebuild`.
type rebuild struct {
	folders, servers      []string
	generation            uint32
	basePort              int
	keys                  cmdutil.KeyFlags
	plain, withoutSecrets bool
	acceptLoss            bool
}

// RebuildCommand makes `ashlar rebuild`.
func RebuildCommand(a *app.App) *cobra.Command {
	r := rebuild{}
	cmd := &cobra.Command{
		Use:   "rebuild [FILE] (--data FOLDER... | --blockservers ADDRESSES)",
		Short: "Recover metadata that is damaged, rolled back or lost",
		Long: "Without FILE, rebuild repairs a stopped `ashlar server`, or a file copy of one. Name each of its folders\n" +
			"with --data, also those of --metadata-dir. It compares the tables, snapshots, Raft logs and backups on\n" +
			"all disks, and takes the newest consistent metadata. If that may lack changes, it says what is lost,\n" +
			"and needs --accept-loss. It moves the old files aside, and deletes none.\n\n" +
			"With FILE, it is for the loss of every metaserver. It finds the newest backup on the blockservers, and\n" +
			"writes it to FILE. A new group of metaservers begins from that file; the last lines say how. Nothing\n" +
			"on the blockservers is changed or deleted.\n\n" +
			"FILE.report lists what is lost: blocks and objects that cannot be read, and blocks that came after\n" +
			"the backup. The names of objects that came after it cannot be known, and neither can objects so\n" +
			"small that they were stored inline in the metadata.\n\n" +
			"Name every machine that is left: blockservers respond without metaservers. A host without a port stands\n" +
			"for all its disks. If the servers do not run, name their folders with --data. One folder of\n" +
			"`ashlar server` stands for all disks of its machine. Encrypted folders need the root key or the\n" +
			"recovery key.\n\n" +
			"The FILE of an encrypted cluster is encrypted for the recovery key, unless you add --plain. FILE.report\n" +
			"is always unencrypted.",
		Example: "  ashlar rebuild --data /srv/disk1 --data /srv/disk2\n" +
			"  ashlar rebuild found --blockservers host1,host2,host3\n" +
			"  ashlar rebuild found --blockservers 10.0.0.11:7420,10.0.0.12:7420,10.0.0.13:7420\n" +
			"  ashlar rebuild found --data /mnt/node1 --data /mnt/node2",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return r.repairFolders(cmd.Context(), a)
			}
			if r.acceptLoss {
				return protocol.Errorf(protocol.InvalidArgument, "--accept-loss repairs folders in place, and takes no FILE; put --data before each folder")
			}
			return r.run(cmd.Context(), a, args[0])
		},
	}
	cmd.Flags().StringSliceVar(&r.servers, "blockservers", nil, "`addresses` of blockservers that run, or hosts of machines")
	cmd.Flags().IntVar(&r.basePort, "base-port", ports.DefaultBase, "first `port` of the machines, as for ashlar server")
	cmd.Flags().StringArrayVar(&r.folders, "data", nil, "`folder` of a server that does not run; may be repeated")
	cmd.Flags().Uint32Var(&r.generation, "of-generation", 0, "take the newest backup of the generation with this `number`, to undo a restore")
	cmd.Flags().BoolVar(&r.acceptLoss, "accept-loss", false, "repair the folders even if the newest metadata in them may lack changes")
	r.keys.Add(cmd)
	addPlainFlag(cmd, &r.plain)
	cmd.Flags().BoolVar(&r.withoutSecrets, "without-secrets", false,
		"leave out the secrets, because their recovery key is lost; the restore then makes a new CA")
	return cmd
}

func (r *rebuild) run(ctx context.Context, a *app.App, file string) (err error) {
	if len(r.servers)+len(r.folders) == 0 {
		return protocol.Errorf(protocol.InvalidArgument,
			"name the blockservers that are left: --blockservers ADDRESSES, or --data FOLDER for each folder of one that does not run")
	}
	if r.folders, err = disks.ExpandFolders(r.folders...); err != nil {
		return err
	}
	keys, err := r.keys.Load(ctx, a)
	if err != nil {
		return err
	}
	defer r.giveFoldersBack(a)
	sources, err := r.openSources(ctx, a, keys)
	if err != nil {
		return err
	}
	defer func() {
		for _, s := range sources {
			err = errors.Join(err, s.Close())
		}
	}()
	search, err := backup.FindDespiteFailures(ctx, sources, a.Screen.Notef)
	if err != nil {
		return err
	}
	found, usable := search.Manifests, search.Usable
	wanted := slices.DeleteFunc(slices.Clone(found), func(m protocol.Manifest) bool {
		return r.generation != 0 && m.Version.Generation != r.generation
	})
	if len(wanted) == 0 && len(found) > 0 {
		return protocol.Errorf(protocol.NotFound,
			"these blockservers have no backup of generation %d, only versions from %s to %s; change --of-generation, or leave it out",
			r.generation, found[len(found)-1].Version, found[0].Version)
	}
	fetched, taken, err := fetchNewestBackup(ctx, a, usable, wanted, file)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, fetched.Close()) }()
	if r.withoutSecrets {
		fetched.DropSecrets()
	}
	noteUnopenedSecrets(a, fetched.Checked().Secrets, keys)
	public, err := keyOfRebuilt(fetched, keys, r.plain)
	if err != nil {
		return err
	}
	if err := fetched.Save(file, public); err != nil {
		return err
	}
	out := rebuildResult{
		File: file, Cluster: taken.Cluster.String(), Made: taken.Time,
		Generation: nextGeneration(found[0], sources), Report: file + ".report",
		ManifestErrors: search.Failures,
	}
	if public != nil {
		out.EncryptedFor = sealed.NameOf(public)
	}
	if out.Loss, err = writeLossReport(ctx, out.Report, fetched, search); err != nil {
		return err
	}
	if a.Screen.JSON {
		return a.Screen.PrintJSON(out)
	}
	return printRebuilt(a, out, countDistinctNodes(usable))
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

func (r *rebuild) openSources(ctx context.Context, a *app.App, keys atrest.Keys) ([]inventory.Source, error) {
	certificate, err := a.Trust()
	if err != nil {
		return nil, err
	}
	folders, absent := disks.FindBlockFolders(r.folders)
	for _, disk := range absent {
		a.Screen.Notef("%s is left out: it is not in that folder; if you have it, name it with --data", disk)
	}
	sources, err := inventory.OpenFolders(folders, keys, nil)
	for _, server := range r.servers {
		if err == nil {
			var found []inventory.Source
			found, err = r.openServers(ctx, a, server, certificate)
			sources, err = append(sources, found...), app.WithHint(err, "start that blockserver, or name its data folders with --data")
		}
	}
	if err != nil {
		for _, s := range sources {
			err = errors.Join(err, s.Close())
		}
		return nil, err
	}
	return sources, nil
}

// giveFoldersBack leaves no file in the folders that only root can read.
func (r *rebuild) giveFoldersBack(a *app.App) {
	folders, _ := disks.FindBlockFolders(r.folders) // openSources names the absent ones
	for _, folder := range folders {
		if err := disks.GiveBlocksToOwner(folder); err != nil {
			a.Screen.Notef("ashlar: warning: files in %s may now belong to root; give them back with `chown -R`: %v", folder, err)
		}
	}
}

// openServers opens the blockserver at an address, or all those of a host.
func (r *rebuild) openServers(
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
	last := error(protocol.Errorf(protocol.Unavailable, "no blockserver responds on %s at the ports of --base-port %d", protocol.Quote(server), r.basePort))
	for _, address := range ports.FindOpenBlockservers(ctx, strings.Trim(server, "[]"), r.basePort) {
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

// rebuildResult is what `ashlar rebuild -o json` prints.
type rebuildResult struct {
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
}

func printRebuilt(a *app.App, r rebuildResult, asked int) error {
	l := r.Loss
	rows := [][]string{
		{"found", fmt.Sprintf("metadata of version %s, made %s", l.Version, text.Time(r.Made.Local()))},
		{"written", r.File},
		{"readable", fmt.Sprintf("%d of %d blocks that it refers to", l.Blocks-l.Missing, l.Blocks)},
		{"lost", fmt.Sprintf("%d blocks; %d objects cannot be read", l.Missing, l.Unreadable)},
		{
			"newer", fmt.Sprintf("%d blocks, %s, came after it: their names cannot be known, nor can small objects that came after it",
				l.Newer, text.Size(l.NewerBytes)),
		},
		{"report", r.Report + " lists them"},
	}
	if computed := l.Decodable + l.Salvageable; computed > 0 {
		rows = append(rows, []string{"parity", fmt.Sprintf("%d of the readable blocks have no file, and are computed from their stripes", computed)})
	}
	if err := a.Screen.PrintTable(rows); err != nil {
		return err
	}
	if n := len(r.ManifestErrors); n > 0 {
		a.Screen.Printf("\nA newer backup may exist: %s could not read all manifests. The report says why.\n", text.Count(uint64(n), "blockserver"))
	}
	if asked < l.Nodes {
		a.Screen.Printf("\nThe metadata knows %d blockservers, and %d were found: what the others hold counts as lost here.\n", l.Nodes, asked)
	}
	withKey := ""
	if r.EncryptedFor != "" {
		withKey = " --recovery-key-file - --root-key-file ROOT-KEY"
	} else if l.RecoveryKey != "" {
		withKey = " --recovery-key-file -"
	}
	a.Screen.Printf("\nNothing was changed or deleted. To begin a new group, on one machine:\n\n"+
		"  ashlar metaserver --dir NEW-FOLDER --restore-from %s --restore-generation %d%s\n\n"+
		"Under systemd, type `ashlar service metaserver` as root, with the flags after NEW-FOLDER.\n"+
		"If the cluster required keys, add --require-keys: an old backup may not record that.\n"+
		"Then start the blockservers. With `ashlar server`, add the flags after NEW-FOLDER to its line instead.\n"+
		"Nothing is deleted until you run `ashlar gc resume`.\n", r.File, r.Generation, withKey)
	if l.Salvageable > 0 {
		a.Screen.Printf("Before that, run `ashlar salvage`: %d blocks are only in parity that this backup does not rely on.\n", l.Salvageable)
	}
	if l.RecoveryKey == "" {
		a.Screen.Printf("\nThe file has no secrets. If the cluster makes its own certificates, the restore makes a new CA: all servers\n" +
			"and clients have to join again, and each access key needs a new secret.\n")
	}
	if r.EncryptedFor != "" {
		a.Screen.Printf("\nThe file is encrypted, and the command asks for the recovery key that ends in %s. The report is unencrypted, and\n"+
			"names what is lost; delete it when you are done.\n", r.EncryptedFor)
	} else if l.RecoveryKey != "" {
		a.Screen.Printf("\nThe command asks for the recovery key that ends in %s. If you do not have it, leave out\n"+
			"--recovery-key-file; then all servers and clients have to join again, unless they have certificates\n"+
			"of your own CA.\n", l.RecoveryKey)
	}
	return nil
}
