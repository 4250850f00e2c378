package dispatch

import (
	"strings"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// maxWhySilent bounds the result of WhySilent, in bytes, because it may quote the remote server's error.
const maxWhySilent = 1 << 10

// WhySilent returns why a server counts as unreachable, followed by "; " and a remedy. err is the error of a request to
// the server. The result is empty if err shows no cause.
func WhySilent(err error) string {
	why := explainSilence(err)
	return strings.ToValidUTF8(why[:min(len(why), maxWhySilent)], "")
}

func explainSilence(err error) string {
	if why := trust.WhyRefused(err); why != "" {
		return why
	}
	switch protocol.KindOf(err) {
	case protocol.Unauthorized:
		return "it refuses this metaserver: " + protocol.AsError(err).Detail
	case protocol.WrongCluster:
		return "a server of another cluster responds at its address; " + advice.SilenceReplaced
	case protocol.Unsupported:
		return "it runs another release, which this metaserver does not understand; install the same release everywhere"
	case protocol.NotFound, protocol.Disk, protocol.Removed, protocol.PreconditionFailed:
		return strings.TrimPrefix(protocol.AsError(err).Detail, "raft port: ")
	}
	return advice.ExplainSilence(err)
}
