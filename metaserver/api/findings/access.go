package findings

import (
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/metaserver/internal/peerflags"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

// judgeAccessFlags reports a flag that decides access, and that only some metaservers have. From feature level 7 on,
// one is enough, because the state keeps its rule.
func (j *judge) judgeAccessFlags() {
	if j.Status.GetFeatureLevel() >= state.AccessRulesLevel {
		return
	}
	shown := slices.DeleteFunc(slices.Clone(j.AccessFlags), func(m peerflags.Member) bool { return m.HidesRequireKeys })
	j.compareFlag("--require-keys", shown, (*pb.AccessFlags).GetRequireKeys, "a client login without a key can read, write and delete all objects")
	j.compareFlag("--minio-access", j.AccessFlags, (*pb.AccessFlags).GetMinioAccess, "stored ACLs such as public-read give access")
}

func (j *judge) compareFlag(flag string, members []peerflags.Member, valueOf func(*pb.AccessFlags) pb.AccessFlags_Value, risk string) {
	var having, lacking []string
	var next steps
	for _, m := range members {
		switch {
		case valueOf(m.Flags) == pb.AccessFlags_ON:
			having = append(having, nameMember(m))
		case !m.IsRemoved:
			lacking = append(lacking, nameMember(m))
			next = append(next, advice.RestartServer("start the metaserver with "+flag, flag).On(hostport.Host(m.Address)))
		}
	}
	if len(having) == 0 || len(lacking) == 0 {
		return
	}
	// The metaservers of one `ashlar server` need one restart.
	next = slices.CompactFunc(next, func(x, y advice.Step) bool { return x.Host == y.Host })
	j.add(advice.AccessDiffers, flag, next, "%s is set on %s, but not on %s: after an election or a restart, %s",
		flag, nameSome(having, maxNamed), nameSome(lacking, maxNamed), risk)
}

// judgePlainPorts reports servers that accept clients without TLS, in a cluster whose other settings rely on TLS.
func (j *judge) judgePlainPorts() {
	reliesOnTLS := j.Status.GetAccessRules().GetKeysRequired()
	open := slices.Clone(j.PlainNodes)
	for _, m := range j.AccessFlags {
		switch {
		case m.IsRemoved:
		case m.Flags.GetAcceptsPlain():
			open = append(open, nameMember(m))
		default:
			reliesOnTLS = true
		}
	}
	if reliesOnTLS && len(open) > 0 {
		next := steps{advice.Read("start these servers with TLS, and without --insecure")}
		j.add(advice.TLSNotRequired, "", next, "whoever reaches the ports of %s needs neither a certificate nor a key", nameSome(open, maxNamed))
	}
}

func nameMember(m peerflags.Member) string {
	name := fmt.Sprintf("metaserver %s (%s)", shortID(m.ID), m.Address)
	if m.IsRemoved {
		return "the former " + name
	}
	return name
}
