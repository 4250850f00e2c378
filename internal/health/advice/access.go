package advice

import "github.com/ashlar/ashlar/protocol/pb"

// AccessFlags returns the flags that a printed `ashlar metaserver` command needs in a cluster with these rules.
func AccessFlags(rules *pb.AccessRules) (flags []string) {
	if rules.GetKeysRequired() {
		flags = append(flags, "--require-keys")
	}
	if rules.GetMinioAccess() {
		flags = append(flags, "--minio-access")
	}
	return flags
}
