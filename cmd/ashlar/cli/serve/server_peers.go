package serve

import (
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/internal/text/textfile"
	"github.com/ashlar/ashlar/protocol"
)

// clusterSecretVariable is the environment variable for the cluster's shared secret. No flag takes the secret itself,
// because every user can read a command line.
const clusterSecretVariable = "ASHLAR_SERVER_CLUSTER_SECRET"

// readClusterSecret returns the secret for --peers; "" without that flag.
func (f *serverFlags) readClusterSecret(a *app.App) (string, error) {
	secret, _ := a.Env(clusterSecretVariable)
	switch {
	case len(f.cfg.Peers) == 0 && f.clusterSecretFile != "":
		return "", protocol.Errorf(protocol.InvalidArgument, "--cluster-secret-file needs --peers; name the machines, or leave it out")
	case len(f.cfg.Peers) == 0 && secret != "":
		// Without this error, each machine on which --peers was forgotten would bootstrap a separate cluster.
		return "", protocol.Errorf(protocol.InvalidArgument, "%s needs --peers; name the machines, or unset it", clusterSecretVariable)
	case f.clusterSecretFile != "":
		text, err := textfile.Read(f.clusterSecretFile)
		if err != nil {
			return "", server.BlameFlag("cluster-secret-file", err)
		}
		secret = string(text)
	case len(f.cfg.Peers) > 0 && secret == "":
		return "", protocol.Errorf(protocol.InvalidArgument,
			"--peers needs the same secret on all machines, in %s or --cluster-secret-file; `openssl rand -hex 32` makes one", clusterSecretVariable)
	}
	return strings.TrimSpace(secret), nil
}
