package bucket

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/minio/minioimport"
	"github.com/ashlar/ashlar/cmd/internal/minio/miniomode"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/protocol"
)

// splitDrives returns the drives of MinIO with which args begin, if any, and the buckets after them. Since a drive may
// be lost, the drives end with the last argument that is one, or that can only be a path.
func splitDrives(args []string) (drives, buckets []string) {
	var seen []string
	for i, arg := range args {
		folders, err := disks.ExpandFolders(arg)
		if err != nil || strings.Contains(arg, "://") {
			break
		}
		seen = append(seen, folders...)
		if filepath.IsAbs(arg) || strings.HasPrefix(arg, ".") || slices.ContainsFunc(folders, miniofolder.IsDrive) {
			drives, buckets = seen, args[i+1:]
		}
	}
	if !slices.ContainsFunc(drives, miniofolder.IsDrive) {
		return nil, nil
	}
	return drives, buckets
}

// importFolders imports from a stopped MinIO: the named buckets, or else all buckets and the identities.
func (f *importFlags) importFolders(cmd *cobra.Command, a *app.App, m s3.Import, drives, buckets []string) error {
	places, err := parsePlaces(buckets, f.into)
	if err := cmp.Or(err, checkVerify(m), readPrefixes(m, places), checkFolderFlags(cmd, len(buckets) > 0)); err != nil {
		return err
	}
	folders, variables, err := readMinIOSecrets(cmd, a)
	if err != nil {
		return err
	}
	folders.Folders, folders.RootUser = drives, cmp.Or(f.rootUser, folders.RootUser)
	cmdutil.UseAllDisks(a)
	return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
		m.Client, m.Source.MinIO, m.BytesPerSecond = c, &folders, f.source.BytesPerSecond
		if miniomode.HasStoreOf(c.Cluster(), drives) {
			if len(places) == 0 && !m.DryRun && !m.Verify && !m.Overwrite {
				return protocol.Errorf(protocol.Conflict,
					"this store has moved in from these folders, so an import would bring back all objects, buckets and users that clients have deleted since; "+
						"name what you want back as BUCKET or BUCKET/PREFIX")
			}
			m.BarePrefixes = true
			a.Screen.Notef("this store has moved in from these folders, so what clients have deleted since counts as missing, and an import brings it back. " +
				"A whole bucket comes with its policy and its rules, and BUCKET/PREFIX without them")
		}
		if len(places) > 0 {
			return runImport(cmd.Context(), a, m, places)
		}
		return f.runMove(cmd.Context(), a, m, variables)
	})
}

func readMinIOSecrets(cmd *cobra.Command, a *app.App) (s3.MinIOFolders, map[string]string, error) {
	folders, variables, err := miniomode.ReadSecrets(a.Environ(), cmd.Flag("source-key").Value.String())
	if err != nil {
		err = app.WithHint(err, "for MinIO's folders, --source-key names a file with lines such as MINIO_ROOT_USER=NAME")
	}
	return folders, variables, err
}

func checkFolderFlags(cmd *cobra.Command, namesBuckets bool) error {
	for flag := range strings.FieldsSeq("at match keys all-keys accept-old-keys age-identity source-ca source-region") {
		if cmd.Flags().Changed(flag) {
			return protocol.Errorf(protocol.InvalidArgument, "--%s does not apply to MinIO's folders; leave it out", flag)
		}
	}
	if namesBuckets && cmd.Flags().Changed("accept-wider-access") {
		return protocol.Errorf(protocol.InvalidArgument, "--accept-wider-access is for users, which are imported only if you name no bucket")
	}
	return nil
}

func (f *importFlags) runMove(ctx context.Context, a *app.App, m s3.Import, variables map[string]string) error {
	return showImport(a, m, func(m s3.Import, outcome *app.Partial) error {
		move := minioimport.Move{Import: m, Variables: variables, AcceptWiderAccess: f.acceptWiderAccess, Identities: func(r minioimport.Result) {
			*outcome = printIdentityProblems(a, r)
			outcome.All += outcome.Failed
			if r.Owner != "" {
				printImportedIdentities(a, r, m.DryRun || m.Verify)
			}
		}}
		_, err := move.Run(ctx)
		return err
	})
}
