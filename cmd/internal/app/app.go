// Package app has what all commands share: where they print, where settings come
// from, how they connect to a cluster, and how an error becomes text and an exit code.
//
// Package cli makes one App per run and passes it to every command. There are no
// globals.
//
// This is the lowest layer of cmd/internal, so it imports no other. It is the only one that knows flags.
//
// Invariants. An exit code tells a script what it can do next, and never changes its
// meaning. An error goes to standard error, names its cause, and says what to do next
// if there is something.
package app

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"runtime/debug"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/internal/network/pathcheck"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// DefaultEndpoint is the client address of the first metaserver of `ashlar dev`.
const DefaultEndpoint = "127.0.0.1:7400"

// memoryTarget is the soft memory limit of a client command, in bytes. It is several times the data that one
// transfer has in flight.
const memoryTarget = 96 << 20

// defaultConnectTimeout bounds the search for a metaserver that responds.
const defaultConnectTimeout = 3 * time.Second

// Config has the inputs and outputs of one run of the command.
type Config struct {
	In       io.Reader
	Out, Err io.Writer
	// Env looks up an environment variable, as os.LookupEnv does.
	Env func(name string) (string, bool)
	// Environ returns all environment variables, as os.Environ does. They are searched for
	// mistyped names. It may be nil.
	Environ func() []string
	// ConfigFile is read if it exists, unless --config names another.
	ConfigFile string
	// Version and Commit are what `ashlar version` prints about this build. They may be empty.
	Version, Commit string
	// Executable starts this program again. It is "" if the command is called inside another program.
	Executable string
}

// App is one run of the command.
type App struct {
	Config
	Screen *terminal.Screen

	// Endpoints are client addresses of metaservers.
	Endpoints []string
	// TLS names the files of the certificate that commands use.
	TLS trust.Files
	// CacheSize is the size of the client's block cache, in bytes.
	CacheSize int64
	// MaxMemoryBudget is the client.Config.MaxMemoryBudget of the client.
	MaxMemoryBudget int64
	// ClientLogger receives the events of the client. It is nil for short-lived commands.
	ClientLogger *slog.Logger

	cluster        string
	output         string
	config         string
	logLevel       string
	logFormat      string
	noProgress     bool
	useKey         string
	zone           string
	connectTimeout time.Duration
	level          slog.LevelVar
	waiting        sync.Once
	// hasGivenTimeout is set if a flag, a variable or the configuration file has set connectTimeout.
	hasGivenTimeout bool
	// login is the path of the stored client certificate that this command uses, or "".
	login string
	// loginRefusal says why login must not be used. Only commands that connect to a cluster fail with it.
	loginRefusal      error
	hasGivenEndpoints bool
	// serverLogin is the client certificate file that this process, if it is a server, has stored for local commands.
	serverLogin claimedLogin
	// givenClientFlags and givenKeyFlags are the parts of the command line that advised commands repeat.
	givenClientFlags, givenKeyFlags []string
	// finish flushes the buffered output. It is nil until DetachOutput is called.
	finish func()
	// server is set by DetachOutput. Errors then get hints for operators of servers.
	server bool
}

// New makes an App that prints where cfg says.
func New(cfg Config) *App {
	noColor, _ := cfg.Env("NO_COLOR")
	if cfg.Environ == nil {
		cfg.Environ = func() []string { return nil }
	}
	return &App{Config: cfg, Screen: terminal.New(cfg.Out, cfg.Err, noColor)}
}

// BindFlags gives root the flags that every command has.
func (a *App) BindFlags(root *cobra.Command) {
	f := root.PersistentFlags()
	f.StringSliceVar(&a.Endpoints, "endpoints", []string{DefaultEndpoint}, "client `addresses` of metaservers")
	f.StringVar(&a.cluster, "cluster", "", "`id` of the cluster to use; servers of other clusters are ignored (default: any cluster)")
	BindTLS(f, &a.TLS, "`file` with a certificate of the role client or admin, for a cluster with TLS")
	f.StringVar(&a.useKey, "use-key", "", "`file` with a key, as `ashlar key create --save` writes it, for a cluster with TLS")
	f.StringVarP(&a.output, "output", "o", "table", "`format` of results: table or json")
	f.StringVar(&a.config, "config", "", "configuration `file` (default: ashlar/config.yaml in the user's configuration folder, if it exists)")
	f.StringVar(&a.logLevel, "log-level", "", "minimum `level` of a server's log: debug, info, warn or error (default info; warn for dev, demo and bench)")
	f.StringVar(&a.logFormat, "log-format", "text", "`format` of a server's log: text or json")
	f.DurationVar(&a.connectTimeout, "connect-timeout", defaultConnectTimeout, "connection timeout: the `time` to wait for a metaserver to respond; the default grows with distance")
	f.StringVar(&a.zone, "client-zone", "", "`name` of the zone of this machine; copies in that zone are read first")
	f.BoolVar(&a.noProgress, "no-progress", false, "show no progress bars")
}

// ApplySettings fills the flags of cmd from the environment and the configuration file,
// and checks the flags that BindFlags made.
func (a *App) ApplySettings(cmd *cobra.Command) error {
	a.givenClientFlags, a.givenKeyFlags = repeatFlags(cmd, clientFlags), repeatFlags(cmd, keyFlags)
	var warnings []string
	places := a.Places()
	places.Warn = func(text string) { warnings = append(warnings, text) }
	if err := config.Apply(cmd, places); err != nil {
		return err
	}
	if err := a.CheckOutput(); err != nil {
		return err
	}
	a.Screen.JSON = a.output == "json"
	a.hasGivenTimeout = config.IsGiven(cmd, "connect-timeout")
	a.useLogin(cmd)
	config.WarnOfMistyped(cmd.Root(), a.Environ(), places.Warn)
	a.Screen.Warn(warnings...)
	if a.noProgress {
		a.Screen.Live = false
	}
	return config.RefuseAmbiguous(cmd)
}

// CheckOutput refuses an unknown output format.
func (a *App) CheckOutput() error {
	if a.output != "json" && a.output != "table" {
		return protocol.Errorf(protocol.InvalidArgument, "--output must be table or json, not %s", protocol.Quote(a.output))
	}
	return nil
}

// DetectJSON looks for -o json in a command line that was refused before all of its flags
// were read, so that a script gets the error as JSON.
func (a *App) DetectJSON(args []string) {
	for i, arg := range args {
		next := ""
		if i+1 < len(args) {
			next = args[i+1]
		}
		switch {
		case arg == "--":
			return
		case (arg == "-o" || arg == "--output") && next == "json", arg == "-ojson", arg == "-o=json", arg == "--output=json":
			a.output = "json"
		}
	}
	if from, _ := a.Env(config.EnvPrefix + "OUTPUT"); from == "json" && a.output == "table" {
		a.output = "json"
	}
}

// Places returns the places that settings come from. A configuration file that --config or
// ASHLAR_CONFIG names must exist; the default file need not.
func (a *App) Places() config.Places {
	p := config.Places{Env: a.Env, File: a.config}
	if p.File == "" {
		p.File, _ = a.Env(config.EnvPrefix + "CONFIG")
	}
	if p.File == "" && isReadable(a.ConfigFile) {
		p.File = a.ConfigFile
	}
	return p
}

// LimitMemory sets the soft memory limit of this process, in bytes, unless the user has chosen it with GOMEMLIMIT.
func LimitMemory(most int64) {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(most)
	}
}

// LimitMemoryBeside is LimitMemory with space for the grown budgets of c, and for the garbage that they leave.
func LimitMemoryBeside(c *client.Client, most int64) {
	puts, readAhead := c.MemoryGrowth()
	LimitMemory(most + 2*max(puts, readAhead))
}

// OpenClient connects to the cluster of --endpoints. It also limits the memory of this
// process, because a client command must stay small.
func (a *App) OpenClient(ctx context.Context) (*client.Client, error) {
	LimitMemory(memoryTarget)
	cfg := client.Config{
		Endpoints: a.Endpoints, Zone: a.zone, Waiting: a.noteWaiting, TLS: a.TLS,
		CacheSize: a.CacheSize, MaxMemoryBudget: a.MaxMemoryBudget, Logger: a.ClientLogger, MetaserversChanged: a.updateLogin,
	}
	if a.cluster != "" {
		id, err := protocol.ParseID(a.cluster)
		if err != nil {
			return nil, protocol.Errorf(protocol.InvalidArgument, "--cluster: %s; `ashlar status` shows it", protocol.AsError(err).Detail)
		}
		cfg.Cluster = id
	}
	if _, err := a.Trust(); err != nil {
		return nil, err
	}
	var err error
	if cfg.Key, err = a.Key(); err != nil {
		return nil, err
	}
	opening, cancel := a.limitOpening(ctx, cfg.Endpoints)
	defer cancel()
	c, err := client.Open(opening, cfg)
	if err != nil && opening.Err() != nil && ctx.Err() == nil {
		return nil, WithHint(&protocol.Error{Kind: protocol.Unavailable, Detail: protocol.AsError(err).Detail, Err: err}, a.hintForSilence())
	}
	if err == nil {
		LimitMemoryBeside(c, memoryTarget)
		a.updateLogin(c.Metaservers())
	}
	return c, err
}

// limitOpening applies --connect-timeout. Its default allows for distant metaservers.
func (a *App) limitOpening(ctx context.Context, endpoints []string) (context.Context, context.CancelFunc) {
	if a.hasGivenTimeout {
		return context.WithTimeout(ctx, a.connectTimeout)
	}
	return pathcheck.WithTimeout(ctx, a.connectTimeout, pathcheck.RoundTripsOfRequest, endpoints...)
}

// BindTLS adds the flags for the files of a certificate. usage says what --tls-cert is.
func BindTLS(f *pflag.FlagSet, files *trust.Files, usage string) {
	f.StringVar(&files.Cert, "tls-cert", "", usage)
	f.StringVar(&files.Key, "tls-key", "", "`file` with the certificate's private key")
	f.StringVar(&files.CA, "tls-ca", "", "`file` with the certificates of the CAs to trust")
}

// Trust returns the certificate of --tls-cert, --tls-key and --tls-ca, for commands that connect to
// servers without the SDK's client. It returns nil if the flags are not set.
func (a *App) Trust() (*trust.Source, error) {
	if a.loginRefusal != nil && a.isLoggedIn() {
		return nil, a.loginRefusal
	}
	s, err := trust.OpenFiles(a.TLS, nil)
	if err != nil && a.isLoggedIn() {
		return nil, protocol.Errorf(protocol.InvalidArgument, "%s. `ashlar login` gets a new certificate", protocol.AsError(err).Detail)
	}
	return s, err
}

// noteWaiting says once why a command takes so long: it waits for the metaservers, or for a quorum of blockservers.
func (a *App) noteWaiting(why error) {
	if o, found := errors.AsType[*protocol.Obstacle](why); found {
		a.waiting.Do(func() { a.Screen.Notef("ashlar: still trying: %s", o.Why) })
		return
	}
	reason := protocol.AsError(why).Detail
	switch {
	case protocol.KindOf(why) == protocol.NotLeader:
		reason = "their leader has changed, or does not respond"
	case errors.Is(why, context.DeadlineExceeded):
		reason = "one did not respond in time"
	}
	a.waiting.Do(func() {
		a.Screen.Notef("ashlar: waiting for the metaservers: %s; `ashlar status` shows which of them respond", reason)
	})
}

// NewLogger returns the logger of a server command, which writes to standard error. level
// is the lowest level that is logged, unless --log-level sets one.
func (a *App) NewLogger(level slog.Level) (*slog.Logger, error) {
	a.level.Set(level)
	if a.logLevel != "" {
		if err := level.UnmarshalText([]byte(a.logLevel)); err != nil {
			return nil, protocol.Errorf(protocol.InvalidArgument, "--log-level: %w", err)
		}
		a.level.Set(level)
	}
	opts := &slog.HandlerOptions{Level: &a.level}
	switch a.logFormat {
	case "text":
		return a.newCountingLogger(func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, opts) }), nil
	case "json":
		return a.newCountingLogger(func(w io.Writer) slog.Handler { return slog.NewJSONHandler(w, opts) }), nil
	default:
		return nil, protocol.Errorf(protocol.InvalidArgument, "--log-format must be text or json, not %s", protocol.Quote(a.logFormat))
	}
}

// SetLogLevel changes the lowest level that is logged, unless --log-level sets one. It is
// used while several servers in one process start or stop, because they would log errors
// about each other.
func (a *App) SetLogLevel(level slog.Level) {
	if a.logLevel == "" {
		a.level.Set(level)
	}
}

// Silent is a log level above all messages.
const Silent = slog.LevelError + 1
