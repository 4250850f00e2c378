package miniomode

import (
	"maps"

	"github.com/ashlar/ashlar/client/s3"
)

// ReadSecrets returns the root user, the KMS key and all variables that MinIO would take from this environment, for an import
// of its folders. It assumes no default credentials. If envFile is not empty, it is read in place of the environment.
func ReadSecrets(environ []string, envFile string) (s3.MinIOFolders, map[string]string, error) {
	if envFile != "" {
		environ = []string{envFileVariable + "=" + envFile}
		for _, p := range presetSecrets {
			environ = append(environ, p.variable+"=")
		}
	}
	v, err := readVariables(CommandLine{}, environ)
	if err != nil {
		return s3.MinIOFolders{}, nil, err
	}
	if envFile != "" && !v.envFileHasValues {
		return s3.MinIOFolders{}, nil, refuse("%s sets no MINIO_* variable; name MinIO's environment file", envFile)
	}
	all := maps.Clone(v.unused)
	secrets := s3.MinIOFolders{
		RootUser: v.take("MINIO_ROOT_USER", "MINIO_ACCESS_KEY"), RootPassword: v.take("MINIO_ROOT_PASSWORD", "MINIO_SECRET_KEY"),
		KMSKey: v.take("MINIO_KMS_SECRET_KEY"),
	}
	return secrets, all, v.err
}
