package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/doctor"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/cmd/internal/server/rebuild"
	"github.com/ashlar/ashlar/cmd/internal/server/repair"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// rebuildFlags has the flags of `ashlar rebuild`.
type rebuildFlags struct {
	rebuild.Config
	keys       cmdutil.KeyFlags
	acceptLoss bool
}

// RebuildCommand makes `ashlar rebuild`.
func RebuildCommand(a *app.App) *cobra.Command {
	r := rebuildFlags{}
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
	cmd.Flags().StringSliceVar(&r.Servers, "blockservers", nil, "`addresses` of blockservers that run, or hosts of machines")
	cmd.Flags().IntVar(&r.BasePort, "base-port", ports.DefaultBase, "first `port` of the machines, as for ashlar server")
	cmd.Flags().StringArrayVar(&r.Folders, "data", nil, "`folder` of a server that does not run; may be repeated")
	cmd.Flags().Uint32Var(&r.Generation, "of-generation", 0, "take the newest backup of the generation with this `number`, to undo a restore")
	cmd.Flags().BoolVar(&r.acceptLoss, "accept-loss", false, "repair the folders even if the newest metadata in them may lack changes")
	r.keys.Add(cmd)
	addPlainFlag(cmd, &r.IsPlain)
	cmd.Flags().BoolVar(&r.WithoutSecrets, "without-secrets", false,
		"leave out the secrets, because their recovery key is lost; the restore then makes a new CA")
	return cmd
}

func (r *rebuildFlags) run(ctx context.Context, a *app.App, file string) (err error) {
	if len(r.Servers)+len(r.Folders) == 0 {
		return protocol.Errorf(protocol.InvalidArgument,
			"name the blockservers that are left: --blockservers ADDRESSES, or --data FOLDER for each folder of one that does not run")
	}
	if r.Folders, err = disks.ExpandFolders(r.Folders...); err != nil {
		return err
	}
	keys, err := r.keys.Load(ctx, a)
	if err != nil {
		return err
	}
	out, err := r.ToFile(ctx, a, file, keys)
	switch {
	case out == nil:
		return err
	case a.Screen.JSON:
		return errors.Join(a.Screen.PrintJSON(out), err)
	}
	return errors.Join(printRebuilt(a, out), err)
}

func printRebuilt(a *app.App, r *rebuild.Result) error {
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
	if r.FoundNodes < l.Nodes {
		a.Screen.Printf("\nThe metadata knows %d blockservers, and %d were found: what the others hold counts as lost here.\n", l.Nodes, r.FoundNodes)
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

// repairFolders is `ashlar rebuild` without a file.
func (r *rebuildFlags) repairFolders(ctx context.Context, a *app.App) error {
	if len(r.Folders) == 0 || len(r.Servers) > 0 || r.Generation != 0 || r.IsPlain || r.WithoutSecrets {
		return protocol.Errorf(protocol.InvalidArgument,
			"to repair a stopped server, name each of its folders with --data; --blockservers, --of-generation, --plain and --without-secrets need a FILE")
	}
	folders, err := disks.ExpandFolders(r.Folders...)
	if err != nil {
		return err
	}
	keys, err := r.keys.Load(ctx, a)
	if err != nil {
		return err
	}
	isPrinted := a.Screen.JSON
	out, err := repair.Rebuild(ctx, repair.Stopped{Folders: folders, Keys: keys, Memory: a.ServerMemory()}, func(plan *repair.Rebuilt) error {
		if !isPrinted {
			isPrinted = true
			if err := printRebuildPlan(a, plan); err != nil {
				return err
			}
		}
		if len(plan.Losses) > 0 && !r.acceptLoss {
			return protocol.Errorf(protocol.PreconditionFailed,
				"the metadata was not changed, because the rebuild may lose what %s lists. To rebuild it anyway, add --accept-loss; the old files are kept", plan.Report)
		}
		return nil
	})
	switch {
	case out == nil:
		return cmp.Or(doctor.RefuseSingleRoles(folders), err)
	case a.Screen.JSON:
		return errors.Join(err, a.Screen.PrintJSON(out))
	case !isPrinted:
		err = errors.Join(err, printRebuildPlan(a, out))
	}
	if err == nil {
		printRebuildEnd(a, out)
	}
	return err
}

func printRebuildPlan(a *app.App, r *repair.Rebuilt) error {
	var rows [][]string
	add := func(label string, lines ...string) {
		for _, line := range lines {
			rows = append(rows, []string{label, text.SafeName(strings.ReplaceAll(line, "\n", "; "))})
		}
	}
	add("repaired", r.Repaired...)
	add("fault", r.Faults...)
	for _, s := range r.Sources {
		switch name := strings.TrimSpace(s.Kind + " " + s.Path); {
		case s.Error != "":
			add("unusable", name+": "+s.Error)
		case s == r.Chosen:
			add("chosen", name+" reaches version "+s.Version.String())
		default:
			add("compared", name+" reaches version "+s.Version.String())
		}
	}
	add("lost", r.Losses...)
	if r.Chosen != nil && len(r.Losses) == 0 {
		add("lost", "nothing")
	}
	if l := r.Blocks; l != nil {
		add("missing", fmt.Sprintf("%d of %d blocks; %s cannot be read", l.Missing, l.Blocks, text.Count(l.Unreadable, "object")))
		add("newer", fmt.Sprintf("%s, %s, of objects whose names are lost", text.Count(l.Newer, "block"), text.Size(l.NewerBytes)))
	}
	return a.Screen.PrintTable(rows)
}

func printRebuildEnd(a *app.App, r *repair.Rebuilt) {
	switch {
	case r.IsDone:
		a.Screen.Printf("\nThe metadata is rebuilt. Start the server as usual.\n")
	case len(r.Faults) > 0:
		a.Screen.Printf("\nThe metadata was not changed: the other metaservers replace that copy. Start all servers as usual.\n")
	default:
		a.Screen.Printf("The metadata needs no rebuild. Start the server as usual.\n")
	}
	for _, folder := range r.OldFolders {
		a.Screen.Printf("The old files are in %s.\n", text.SafeName(folder))
	}
	if r.Report != "" {
		a.Screen.Printf("%s names what is missing.\n", text.SafeName(r.Report))
	}
	if r.Blocks != nil && r.Blocks.Salvageable > 0 {
		a.Screen.Printf("Then run `ashlar salvage`, which computes %s from parity.\n", text.Count(r.Blocks.Salvageable, "block"))
	}
	if r.PausesGC {
		a.Screen.Printf("Nothing is deleted until you run `ashlar gc resume`.\n")
	}
}
