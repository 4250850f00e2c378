package serve

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/minio/miniomode"
	"github.com/ashlar/ashlar/cmd/internal/minio/movein"
	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// These MinIO flags are ignored with a warning. None of them affects security or data safety.
var (
	ignoredMinIOSwitches = []string{"quiet", "json", "anonymous", "compat", "no-compat"}
	ignoredMinIOValues   = []string{
		"ftp", "sftp", "shutdown-timeout", "idle-timeout", "read-header-timeout", "conn-user-timeout", "dns-cache-ttl",
		"max-idle-conns-per-host", "memlimit", "log-dir", "log-size",
	}
)

// minioCommand returns `ashlar minio`, which translates MinIO's command line and environment variables into f, the
// flags of the command server, and then runs that command.
func minioCommand(a *app.App, server *cobra.Command, f *serverFlags) *cobra.Command {
	line := miniomode.CommandLine{Expand: disks.ExpandFolders}
	cmd := &cobra.Command{
		Use:   "minio [server DIR...]",
		Short: "Run a server with MinIO's command line, variables and defaults",
		Long: "minio replaces MinIO in a compose file or a CI job. It translates MinIO's flags and MINIO_* variables\n" +
			"to `ashlar server`, and prints that command line. It also runs if this program is named minio.\n\n" +
			"Its defaults are MinIO's, which are more open: plain HTTP on port 9000 of all addresses, public bucket\n" +
			"policies, and CORS for all origins. MINIO_ROOT_USER and MINIO_ROOT_PASSWORD have all rights. Empty\n" +
			"folders in DIR become buckets. Without arguments, it follows the variables of Bitnami's image.\n\n" +
			"If DIR has MinIO's data, the server serves it at once, and copies it to DIR/_ashlar meanwhile. MinIO's\n" +
			"files stay unchanged until `ashlar minio free` deletes them. If both do not fit, `ashlar minio move`\n" +
			"offers to free them on the way. On three or more drives, a new store has MinIO's parity.\n\n" +
			"ASHLAR_SERVER_* variables set the other flags of `ashlar server`.",
		Example: "  ashlar minio server /data --console-address :9001",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if len(args) > 0 && args[0] == "minio" { // The entry point of MinIO's image accepts this.
				args = args[1:]
			}
			switch line.Bitnami = len(args) == 0; {
			case line.Bitnami && !miniomode.IsConfigured(a.Environ()):
				return cmd.Help()
			case line.Bitnami:
			case args[0] != "server":
				return protocol.Errorf(protocol.InvalidArgument, "this is Ashlar, which has only MinIO's command server, not %s; write `minio server DIR`",
					protocol.Quote(args[0]))
			default:
				line.Folders = args[1:]
			}
			line.Place = advice.OfServer(a.Env)
			if f.minio, err = miniomode.Translate(line, a.Environ()); err != nil {
				return err
			}
			if err := f.minio.TrustCAs(); err != nil {
				return err
			}
			for _, name := range slices.Concat(ignoredMinIOSwitches, ignoredMinIOValues) {
				if cmd.Flags().Changed(name) {
					f.minio.Warnings = append(f.minio.Warnings, "Ashlar ignores MinIO's flag --"+name)
				}
			}
			if err := f.setFromMinIO(server, a); err != nil {
				return err
			}
			release, err := f.reservePorts(server)
			if err != nil {
				return err
			}
			defer release()
			server.SetContext(cmd.Context())
			return f.run(server, a, f.minio.Disks)
		},
	}
	cmd.AddCommand(minioMoveCommand(a), minioFreeCommand(a))
	flags := cmd.Flags()
	flags.StringVar(&line.Move, "move", "", "`choice` about MinIO's data in DIR, as a refused start or a blocked move has printed it, or pause")
	flags.StringVar(&line.Address, "address", "", "`address` for S3 clients (default: :9000)")
	flags.StringVar(&line.ConsoleAddress, "console-address", "", "`address` of the console for browsers (default: on loopback)")
	flags.StringVarP(&line.CertsDir, "certs-dir", "S", "", "`folder` with public.crt and private.key for HTTPS (default: ~/.minio/certs)")
	flags.StringVarP(&line.ConfigDir, "config-dir", "C", "", "`folder` whose subfolder certs is the default of --certs-dir")
	for _, name := range []string{"format", "lost", "accept-loss"} { // The errors about a missing disk recommend these.
		flags.AddFlag(server.Flags().Lookup(name))
	}
	for _, name := range ignoredMinIOSwitches {
		flags.Bool(name, false, "has no effect")
		_ = flags.MarkHidden(name)
	}
	for _, name := range ignoredMinIOValues {
		flags.StringArray(name, nil, "has no effect")
		_ = flags.MarkHidden(name)
	}
	return cmd
}

// setFromMinIO sets the flags of server from the MinIO configuration. Ashlar's own settings take precedence, so they
// can override MinIO's permissive defaults.
func (f *serverFlags) setFromMinIO(server *cobra.Command, a *app.App) error {
	if err := config.Apply(server, a.Places()); err != nil {
		return err
	}
	m := f.minio
	f.choosesPorts = f.cfg.Listen == "" && !config.IsGiven(server, "base-port")
	f.hasOrigins = m.HasOrigins || config.IsGiven(server, "cors-origins")
	if f.gateway.httpsCert != "" {
		delete(m.Flags, "allow-http")
		delete(m.Flags, "https-key")
	}
	for _, name := range slices.Sorted(maps.Keys(m.Flags)) {
		if config.IsGiven(server, name) {
			m.Warnings = append(m.Warnings, "the setting "+config.EnvName("server."+name)+" overrides this mode's value "+m.Flags[name])
		} else if err := server.Flags().Set(name, m.Flags[name]); err != nil {
			return protocol.Errorf(protocol.InvalidArgument, "%w", err)
		}
	}
	m.MayHaveOtherFolders = f.cfg.Listen != "" || len(f.metadataDirs) > 0
	if err := m.SetAsideIfChosen(); err != nil {
		return err
	}
	if f.cfg.Keys.Root = m.RootKey; m.RootKey != nil && f.rootKey.WithCredential(a.Env) != (atrest.Settings{}) {
		return protocol.Errorf(protocol.InvalidArgument, "MINIO_KMS_SECRET_KEY and Ashlar's own settings both name a root key; remove one")
	}
	f.cfg.Memory = a.ServerMemory()
	return m.AllowReset(&f.cfg)
}

func (f *serverFlags) describeForMove() movein.Server {
	s := movein.Server{HasPeers: len(f.cfg.Peers)+len(f.cfg.Join) > 0, MetadataDisks: len(f.cfg.MetadataDirs), HasOrigins: f.hasOrigins}
	if f.setup.Code != "" {
		s.Code, _ = apply.ParseNewBuckets(f.setup.Code) // The set-up has checked it.
	}
	return s
}

// reservePorts moves the internal ports if another program has one of them.
func (f *serverFlags) reservePorts(server *cobra.Command) (release func(), err error) {
	if !f.choosesPorts {
		return func() {}, nil
	}
	port, reservation, err := f.minio.ReservePorts(f.cfg.BasePort, f.s3Listen, f.console.Listen)
	if err != nil {
		return nil, err
	}
	if port != f.cfg.BasePort { // Advice repeats only the flags that are set.
		_ = server.Flags().Set("base-port", strconv.Itoa(port))
	}
	return func() { _ = reservation.Close() }, nil
}

// announceAsMinIO writes the lines for which scripts and test libraries wait on MinIO's standard error.
func announceAsMinIO(cmd *cobra.Command, a *app.App, log *slog.Logger, s server.Started) {
	lines := []string{"API: " + s.Endpoint}
	if s.Console != "" {
		lines = append(lines, "WebUI: "+s.Console)
	}
	for _, line := range lines {
		if cmd.Flag("log-format").Value.String() == "json" {
			log.Info(line)
		} else {
			fmt.Fprintln(a.Err, line)
		}
	}
}

// logMinIO describes MinIO mode, or mentions it if MinIO's variables are set outside it.
func (f *serverFlags) logMinIO(a *app.App, log *slog.Logger) {
	if f.minio == nil {
		if names := miniomode.ListVariables(a.Environ()); len(names) > 0 {
			log.Warn("`ashlar server` does not take its settings from MinIO's variables; `ashlar minio server DIR` does", "variables", strings.Join(names, ","))
		}
		return
	}
	log.Info("this is Ashlar, not MinIO; it has translated MinIO's settings", "equivalent", f.cfg.Command)
	if files := f.minio.PresetFiles; len(files) > 0 {
		log.Info("reading the files that MinIO's image reads by default", "files", strings.Join(files, ","))
	}
	if f.minio.RootKey != nil {
		log.Info("MINIO_KMS_SECRET_KEY encrypts the disks; other commands need its part after the colon in --root-key-file")
	}
	open := []string{"the root user administers the cluster"}
	if f.gateway.allowHTTP {
		open = append(open, "plain HTTP on "+f.s3Listen)
	}
	if f.gateway.minioAccess {
		log.Info("ACLs such as public-read are ignored, as in MinIO; with " + config.EnvName("server.minio-access") + "=false they take effect")
	}
	if f.gateway.allowPublic && f.gateway.minioAccess {
		open = append(open, "bucket policies can make objects public")
	} else if f.gateway.allowPublic {
		open = append(open, "bucket policies and ACLs can make objects public")
	}
	if slices.Contains(f.gateway.corsOrigins, "*") {
		open = append(open, "CORS for all origins, unless a move finds others in MinIO's settings")
	}
	log.Warn("these defaults are more open than those of `ashlar server`: " + strings.Join(open, "; "))
	for _, warning := range f.minio.Warnings {
		log.Warn(warning)
	}
}
