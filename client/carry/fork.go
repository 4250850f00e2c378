package carry

// Fork describes which properties `ashlar bucket fork` preserves. The fork itself is implemented in package
// metaserver/state.
var Fork = forkPath()

func forkPath() *Path {
	path := within("bucket fork", VersionVerdicts{
		Tags:       carried,
		Date:       carried,
		ACL:        leftOut("a fork is private", setACL),
		Owner:      leftOut("the objects of a fork belong to its owner", allowOwner),
		Retention:  leftOut("a fork has no object lock", "turn it on, and use `ashlar lock`"),
		LegalHold:  leftOut("a fork has no object lock", "turn it on, and use `ashlar lock`"),
		Redundancy: carriedOnly("if it is that of the fork", "the blocks get what the fork asks for too"),
	})
	ofName := carriedOnly("if an operator has set no replication factor or code for the new name", "change it with `ashlar bucket set`")
	path.Bucket = BucketVerdicts{
		BucketOwner:       carriedOnly("if an operator forks without `--owner`", "the fork belongs to the caller, or to `--owner`"),
		Policy:            carriedOnly("if a statement is a Deny", "set the policy with `ashlar bucket set`"),
		PublicAccessBlock: carried,
		BucketRedundancy:  ofName,
		CodeWrites:        ofName,
		BlockSize:         carried,
		Cut:               carried,
		Compression:       carried,
	}
	// A fork inherits no other settings: those that grant access, lock objects, send events or expire objects would be
	// unexpected in a bucket meant for experiments.
	for _, p := range BucketProperties {
		if _, has := path.Bucket[p]; !has {
			path.Bucket[p] = own("a fork begins with the settings of a new bucket")
		}
	}
	return path
}
