package app

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/internal/health/advice"
)

// clientFlags select the cluster and the login. keyFlags open encrypted folders.
var (
	clientFlags = []string{"config", "endpoints", "cluster", "tls-cert", "tls-key", "tls-ca", "use-key"}
	keyFlags    = []string{"root-key-file"}
)

// Place returns the place for which this command completes the commands that it advises. They repeat the flags of
// this command line; the environment and the configuration file apply to them anyway.
func (a *App) Place() advice.Place {
	p := advice.OfCommand(a.Env)
	p.ClientFlags, p.KeyFlags = a.givenClientFlags, a.givenKeyFlags
	return p
}

func repeatFlags(cmd *cobra.Command, names []string) (words []string) {
	for _, name := range names {
		f := cmd.Flags().Lookup(name)
		if f == nil || !f.Changed {
			continue
		}
		value := f.Value.String()
		if list, isList := f.Value.(pflag.SliceValue); isList {
			value = strings.Join(list.GetSlice(), ",")
		}
		words = append(words, "--"+name, value)
	}
	return words
}
