package cli

import (
	"path/filepath"
	"slices"
	"strings"
)

// Arguments returns the arguments for Main from argv, as in os.Args. A program that is named minio runs `ashlar minio`.
func Arguments(argv []string) []string {
	args := slices.Clone(argv[1:])
	if strings.TrimSuffix(filepath.Base(argv[0]), ".exe") == "minio" {
		args = slices.Insert(args, 0, "minio")
	}
	if len(args) == 0 || args[0] != "minio" {
		return args
	}
	for i, arg := range args {
		switch name, _, _ := strings.Cut(arg, "="); name {
		case "--version", "-v":
			return []string{"--version"}
		case "-address", "-console-address", "-certs-dir", "-config-dir", "-quiet", "-json": // MinIO also takes a single dash.
			args[i] = "-" + arg
		}
	}
	return args
}
