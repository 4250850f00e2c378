package serve

import (
	"cmp"
	"context"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/cmd/internal/server/service"
	"github.com/ashlar/ashlar/protocol"
)

// ServiceCommand returns `ashlar service`.
func ServiceCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "service (server [DIR...] | metaserver | blockserver | s3) [FLAG...]",
		Short: "Set up and start a server as a systemd service",
		Long: "service takes the arguments of `ashlar server`, `metaserver`, `blockserver` or `s3`, and starts the unit\n" +
			"ashlar-ROLE with them. When that serves, it stores them in /etc/ashlar/ROLE.env, where other settings stay,\n" +
			"and enables the unit at boot. Run it as root, after installing the package.\n\n" +
			"A line that changes nothing restarts nothing, unless the program was replaced. A restart is refused while\n" +
			"`ashlar node may-stop` would say no for a reason that passes, such as another restart. If the server fails,\n" +
			"service shows its log, and starts it as it was before.\n\n" +
			"Flags for one start are not stored: --bootstrap, --token, --format, --old-root-key-file, and those of a\n" +
			"restore or a recovery. The service's user gets the root key and the mounted disks.",
		Example: "  ashlar service server /srv/disk1 /srv/disk2 --listen host1\n" +
			"  ashlar service metaserver --listen 10.0.0.1 --bootstrap\n" +
			"  ASHLAR_BLOCKSERVER_TOKEN=ashlar-join.… ashlar service blockserver --data /srv/ashlar/disk1/blocks --listen 10.0.0.4 --join 10.0.0.1:7430\n" +
			"  ashlar service s3 --cache 1GiB",
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if service.Users[args[0]] == "" {
				return protocol.Errorf(protocol.InvalidArgument, "the role must be server, metaserver, blockserver or s3, not %s", protocol.Quote(args[0]))
			}
			role, _, err := cmd.Root().Find(args[:1])
			if err != nil {
				return err
			}
			if slices.Contains(args, "--help") || slices.Contains(args, "-h") {
				return role.Help()
			}
			line, err := parseServiceLine(role, args[1:])
			if err != nil {
				return err
			}
			// The line that adds a machine has its token in this variable.
			if token, _ := a.Env(config.EnvName(line.Role + ".token")); token != "" && role.Flag("token").Value.String() == "" {
				if err := addServiceFlag(&line, role.Flag("token"), token, false); err != nil {
					return err
				}
			}
			if err := a.CheckOutput(); err != nil {
				return err
			}
			a.Screen.JSON = role.Flag("output").Value.String() == "json"
			// The former service must come back also if the SSH session ends.
			ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGHUP)
			defer stop()
			readKey := func(ctx context.Context, file string) (string, error) { return cmdutil.ReadRecoveryKey(ctx, a, file) }
			started, err := service.SetUp(ctx, a, line, readKey)
			if err != nil {
				return err
			}
			if started.Offer != nil {
				makeRecoveryKeyOfService(ctx, a, (*invitation)(started.Offer))
			}
			return printServiceStarted(a, started)
		},
	}
	cmd.Flags().SetInterspersed(false)
	return cmd
}

// parseServiceLine checks the arguments of a role's command.
func parseServiceLine(role *cobra.Command, args []string) (service.Line, error) {
	l := service.Line{Role: role.Name()}
	inherited, flags := role.InheritedFlags(), role.Flags()
	err := flags.ParseAll(args, func(f *pflag.Flag, value string) error {
		return addServiceFlag(&l, f, value, inherited.Lookup(f.Name) != nil)
	})
	switch {
	case err != nil:
		return l, protocol.Errorf(protocol.InvalidArgument, "%s", protocol.AsError(err).Detail)
	case flags.NArg() == 0:
	case l.Role != "server":
		return l, protocol.Errorf(protocol.InvalidArgument, "`ashlar %s` takes only flags, not %s", l.Role, protocol.Quote(flags.Arg(0)))
	default:
		if err := cmp.Or(refuseVerb(flags.Arg(0)), refuseAddresses(flags.Args())); err != nil {
			return l, err
		}
		folders := makePathsAbsolute(flags.Args())
		if strings.ContainsAny(strings.Join(folders, ""), " \t\r\n\"'\\") {
			return l, protocol.Errorf(protocol.InvalidArgument, "the folders of a service must not contain spaces, quotes or backslashes; mount the disk at another path")
		}
		l.Folders = folders
	}
	return l, nil
}

func addServiceFlag(l *service.Line, f *pflag.Flag, value string, isInherited bool) error {
	isConfirmation := config.IsConfirmation(f)
	switch {
	case f.Hidden || f.Name == "config" || isConfirmation && f.Value.Type() != "bool":
		return protocol.Errorf(protocol.InvalidArgument, "--%s cannot be a setting of a service; run `ashlar %s` by hand for it", f.Name, l.Role)
	case f.Name == "dir" && l.Role == "metaserver":
		return protocol.Errorf(protocol.InvalidArgument, "the service keeps its state in /var/lib/ashlar-meta; leave out --dir, and mount a disk there if it has one")
	}
	if err := f.Value.Set(value); err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "--%s: %w", f.Name, config.ExplainBadValue(f, value, err))
	}
	given := value
	list, isList := f.Value.(pflag.SliceValue)
	if isList {
		value = strings.Join(list.GetSlice(), ",")
	}
	if f.Value.Type() == "bool" {
		value = f.Value.String()
	}
	switch kind, _ := pflag.UnquoteUsage(f); {
	case !slices.Contains([]string{"file", "folder", "folders"}, kind):
	case isList || kind == "folders":
		value = strings.Join(makePathsAbsolute(strings.Split(value, ",")), ",")
	default:
		value = makePathsAbsolute([]string{value})[0]
	}
	if strings.ContainsAny(given+value, "\r\n") {
		return protocol.Errorf(protocol.InvalidArgument, "--%s must not contain a line break", f.Name)
	}
	// These two are meant for this command.
	if f.Name != "output" && f.Name != "no-progress" {
		l.Flags = append(l.Flags, service.Flag{Name: f.Name, Value: value, IsInherited: isInherited, IsConfirmation: isConfirmation})
	}
	return nil
}

// makePathsAbsolute is needed because a service, or a repeated command, may have another working directory.
func makePathsAbsolute(names []string) []string {
	paths := monitor.MakeAbsolute(names)
	for i, name := range names {
		if slices.Contains([]string{"", "-", "none"}, name) {
			paths[i] = name
		}
	}
	return paths
}

// makeRecoveryKeyOfService does not fail the command, because the invitation says if the key is missing.
func makeRecoveryKeyOfService(ctx context.Context, a *app.App, i *invitation) {
	var err error
	if mayPrintSecret(a, a.Out, false) {
		err = i.showRecoveryKey(ctx)
	} else {
		err = i.saveRecoveryKey(ctx, service.SettingsFolder)
	}
	if err != nil {
		a.Screen.Notef("ashlar: warning: no recovery key was made: %s", protocol.AsError(err).Detail)
	}
}

func printServiceStarted(a *app.App, started service.Started) error {
	if started.Offer != nil {
		started.Invitation = invitation(*started.Offer).describe(asServices)
	}
	if a.Screen.JSON {
		return a.Screen.PrintJSON(started)
	}
	serves := "serves"
	if !started.Restarted {
		serves = "serves as asked already"
	}
	a.Screen.Printf("%s %s, and starts at boot. Its settings are in %s.\n%s", started.Unit, serves, started.Settings, started.Invitation)
	return nil
}
