package cluster

import (
	"cmp"
	"os"
	"path/filepath"
)

const configVariable = "XDG_CONFIG_HOME"

// Environment returns this process's environment for a server or a command, with config as its configuration folder.
// Servers record their starts there by address, so servers of different tests must not share one.
func Environment(config string) []string {
	return append(os.Environ(), configVariable+"="+config)
}

// replaceConfigFolder keeps the processes that inherit the environment out of the user's configuration folder. Only the
// go command keeps its settings there.
func replaceConfigFolder(config string) error {
	if users, err := os.UserConfigDir(); err == nil {
		if err := os.Setenv("GOENV", cmp.Or(os.Getenv("GOENV"), filepath.Join(users, "go", "env"))); err != nil {
			return err
		}
	}
	return os.Setenv(configVariable, config)
}
