package miniomode

import (
	"encoding/json"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
)

// mcConfig is the file config.json of MinIO's client. The aliases keep the fields that are unknown here.
type mcConfig struct {
	Version string                    `json:"version"`
	Aliases map[string]map[string]any `json:"aliases"`
}

const mcConfigVersion, localAlias = "10", "local"

// findAlias prepares the alias with root's key that scripts for Bitnami's image expect. The image ashlar-minio sets
// MC_CONFIG_DIR, so nothing is written to the home folder of somebody who runs the command by hand.
func (s *Start) findAlias(line CommandLine, v *variables) error {
	if line.Bitnami {
		s.mcFolder = v.mcFolder
	}
	return nil
}

// writeAlias leaves an alias alone that has the key of somebody else.
func (s *Start) writeAlias() error {
	if s.mcFolder == "" {
		return nil
	}
	path := filepath.Join(s.mcFolder, "config.json")
	config := mcConfig{Version: mcConfigVersion}
	switch content, err := os.ReadFile(path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case json.Unmarshal(content, &config) != nil || config.Version != mcConfigVersion:
		return errors.New(path + " has an unknown format")
	}
	if id, _ := config.Aliases[localAlias]["accessKey"].(string); id != "" && id != s.root.id {
		return nil
	}
	if config.Aliases == nil {
		config.Aliases = map[string]map[string]any{}
	}
	config.Aliases[localAlias] = map[string]any{"url": s.localURL(), "accessKey": s.root.id, "secretKey": s.root.secret, "api": "S3v4", "path": "auto"}
	content, _ := json.MarshalIndent(config, "", "\t") // It was JSON.
	if err := durablefile.MakeDir(s.mcFolder); err != nil {
		return err
	}
	return durablefile.Replace(path, content)
}

func (s *Start) localURL() string {
	host, port, _ := net.SplitHostPort(s.Flags["s3-listen"]) // readAddresses has checked it.
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "localhost"
	}
	if s.Flags["https-cert"] != "" {
		return "https://" + net.JoinHostPort(host, port)
	}
	return "http://" + net.JoinHostPort(host, port)
}
