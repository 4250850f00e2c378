// Command ashlar contains all of Ashlar: the client, both kinds of server, a development
// cluster and a benchmark. Run it without arguments to see its commands.
package main

import (
	"os"
	"path/filepath"
	_ "time/tzdata" // Without it, TZ is ignored where the system has no time zones, as in the container image.

	"github.com/ashlar/ashlar/cmd/ashlar/cli"
	"github.com/ashlar/ashlar/cmd/internal/app"
)

// The Makefile sets version and commit through linker flags. `git archive` fills in the commit placeholder; see
// .gitattributes.
var (
	version string
	commit  = "$Format:%H$"
)

func main() {
	os.Exit(cli.Main(newConfig(), cli.Arguments(os.Args)))
}

func newConfig() app.Config {
	cfg := app.Config{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Env: os.LookupEnv, Environ: os.Environ, Version: version, Commit: commit}
	if dir, err := os.UserConfigDir(); err == nil {
		cfg.ConfigFile = filepath.Join(dir, "ashlar", "config.yaml")
	}
	cfg.Executable, _ = os.Executable()
	return cfg
}
