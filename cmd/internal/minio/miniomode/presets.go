package miniomode

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	envFileVariable, presetEnvFile = "MINIO_CONFIG_ENV_FILE", "config.env"
	secretsFolder                  = "run/secrets"
)

// presetSecrets are the Docker secrets that MinIO's image names in its own environment. Its users set no variable for them.
// A container that is recreated with another image may keep these variables, although it has no such files.
var presetSecrets = []struct{ variable, file string }{
	{"MINIO_ROOT_USER_FILE", "access_key"},
	{"MINIO_ROOT_PASSWORD_FILE", "secret_key"},
	{"MINIO_ACCESS_KEY_FILE", "access_key"},
	{"MINIO_SECRET_KEY_FILE", "secret_key"},
	{"MINIO_KMS_SECRET_KEY_FILE", "kms_master_key"},
}

// applyPreset points a variable to its preset file, or unsets it if there is none. Any other value stays, and an empty
// one turns the preset off. The file may be in one of folders, or in the working directory, which is / in MinIO's image.
func (v *variables) applyPreset(line CommandLine, name, file string, folders ...string) {
	value, isSet := v.unused[name]
	if isSet && value != file || !isSet && (line.Bitnami || v.empty[name]) {
		return
	}
	var paths []string
	for _, folder := range append(folders, "") {
		paths = append(paths, filepath.Join(v.root, folder, file))
	}
	if isSet {
		paths = append(paths, file)
	}
	delete(v.unused, name)
	switch i := slices.IndexFunc(paths, func(path string) bool { return v.hasFile(path, isSet) }); {
	case i < 0 && isSet:
		v.absentPresets = append(v.absentPresets, name+"="+file)
	case i >= 0 && !slices.Contains(v.foundPresets, paths[i]):
		v.unused[name] = paths[i]
		v.foundPresets = append(v.foundPresets, paths[i])
	}
}

// hasFile reports whether path exists. If its folder cannot be read, only a file that a variable names stops the start,
// because the secrets of a host may be closed to this user for good reason.
func (v *variables) hasFile(path string, isNamed bool) bool {
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrPermission) {
		v.closedFolder = filepath.Dir(path)
		return isNamed
	}
	return err == nil
}

func (s *Start) reportPresets(v *variables) {
	s.PresetFiles = v.foundPresets
	if len(v.absentPresets) > 0 {
		s.warn("these presets of MinIO's image have no effect, because their files do not exist: %s", strings.Join(v.absentPresets, ", "))
	}
	if v.closedFolder != "" {
		s.warn("%s cannot be read, so no credentials or encryption key are taken from it; if it has any, give this user access", v.closedFolder)
	}
}
