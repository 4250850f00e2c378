package bucket

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/minio/minioimport"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// importedIdentities is the last line of `ashlar import --identities -o json`. Each minioimport.Problem has a line before it.
type importedIdentities struct {
	minioimport.Result
	Differences []string `json:"differences"`
	DryRun      bool     `json:"dry_run,omitempty"`
}

// countImportArguments requires the source URL as an argument, unless --identities names an archive to import.
func countImportArguments(cmd *cobra.Command, args []string) error {
	if cmd.Flags().Changed("identities") {
		return nil
	}
	return cobra.MinimumNArgs(1)(cmd, args)
}

// checkKindOfImport rejects flags of a bucket import in an identity import, and vice versa.
func checkKindOfImport(cmd *cobra.Command, args []string) (err error) {
	if !cmd.Flags().Changed("identities") {
		ofExport := !cmd.Flags().Changed("forget") && isExport(args[0])
		for _, flag := range []string{"root-user", "at", "match", "keys", "all-keys", "accept-old-keys", "age-identity"} {
			switch {
			case !cmd.Flags().Changed(flag):
			case flag == "root-user":
				return protocol.Errorf(protocol.InvalidArgument, "--%s requires --identities FILE, or MinIO's drives", flag)
			case ofExport:
			default:
				return protocol.Errorf(protocol.InvalidArgument, "--%s requires an export: a folder, or a URL with its bucket", flag)
			}
		}
		return nil
	}
	if len(args) > 0 {
		return protocol.Errorf(protocol.InvalidArgument, "--identities reads only its archive; import the buckets with a second command, `ashlar import URL`")
	}
	cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		if f.Changed && slices.Contains(flagsOfBucketImport, f.Name) {
			err = protocol.Errorf(protocol.InvalidArgument,
				"--%s is for buckets; --identities takes --root-user, --accept-wider-access, --dry-run and --overwrite", f.Name)
		}
	})
	return err
}

var flagsOfBucketImport = strings.Fields("bwlimit at keys all-keys accept-old-keys age-identity " +
	"source-key from-env source-ca source-region into parallel verify quick delete ignore-failed allow-unencrypted forget")

func importIdentities(ctx context.Context, a *app.App, file string, m minioimport.Import) (err error) {
	var archive *minioimport.Archive
	if file == "-" {
		archive, err = minioimport.Read(a.In)
	} else {
		archive, err = minioimport.Open(file)
		m.Source = apply.IdentifyFile(file)
	}
	if err != nil {
		return err
	}
	if m.Client, err = a.OpenClient(ctx); err != nil {
		return err
	}
	defer m.Client.Close()
	count := a.Screen.ShowCount("policies, groups, users and keys")
	m.Progress = func(done int) { count.Set(uint64(done)) }
	result, err := m.Run(ctx, archive)
	count.Done()
	outcome := printIdentityProblems(a, result)
	switch {
	case err != nil && outcome.All > 0 && !m.DryRun:
		return app.WithHint(err, "the import is not finished; run the same command again")
	case err != nil:
		return err
	}
	if printImportedIdentities(a, result, m.DryRun); outcome.Failed > 0 {
		outcome.All += outcome.Failed
		return &outcome
	}
	return nil
}

// printIdentityProblems returns the number of problems, and as All the number of items that are here.
func printIdentityProblems(a *app.App, result minioimport.Result) (outcome app.Partial) {
	for _, p := range result.Problems {
		if printIdentityProblem(a, p); !p.Warning {
			outcome.Failed++
		}
	}
	for _, c := range []minioimport.Counts{result.Policies, result.Groups, result.Users, result.Keys} {
		outcome.All += c.Created + c.Replaced + c.Present
	}
	return outcome
}

func printIdentityProblem(a *app.App, p minioimport.Problem) {
	where := p.Kind
	if p.Name != "" {
		where += " " + text.QuoteIfNeeded(p.Name)
	}
	_ = a.Screen.PrintLine(p, "%s: %s: %s", problemLabel(p.Warning), where, text.SafeName(p.What))
}

func printImportedIdentities(a *app.App, r minioimport.Result, dryRun bool) {
	if a.Screen.JSON {
		_ = a.Screen.PrintJSONLine(importedIdentities{r, minioimport.Differences, dryRun}) // Screen.WriteError reports a failed write.
		return
	}
	will := ""
	if dryRun {
		will = "to be "
	}
	show := func(kind string, c minioimport.Counts) {
		others := countIfAny(c.Replaced, will+"replaced") + countIfAny(c.Present, "here already") + countIfAny(c.LeftOut, "left out")
		a.Screen.Printf("%s: %d %screated%s\n", kind, c.Created, will, others)
	}
	show("policies", r.Policies)
	show("groups", r.Groups)
	show("users", r.Users)
	show("keys", r.Keys)
	if r.Users == (minioimport.Counts{}) {
		return
	}
	a.Screen.Notef("their rights apply to all buckets of the owner %s, also in those that it gets later", text.QuoteIfNeeded(r.Owner))
	a.Screen.Notef("unlike in MinIO:\n  %s", strings.Join(minioimport.Differences, "\n  "))
}
