package protocol

// The limits on IAM users, groups, roles, named policies and OIDC providers.
const (
	// MaxIdentities bounds the total of users, groups, roles, named policies and providers per cluster, and
	// MaxIdentitiesOfOwner per tenant.
	MaxIdentities        = 200_000
	MaxIdentitiesOfOwner = 50_000
	// MaxUserKeys bounds the access keys of IAM users per cluster; they do not count toward MaxKeys. The next two
	// limits are per tenant and per user.
	MaxUserKeys        = 200_000
	MaxUserKeysOfOwner = 50_000
	// MaxLimits bounds the owners, users and keys that have a quota or a rate limit.
	MaxLimits     = 10_000
	MaxKeysOfUser = 1000
	// MaxGroupsOfUser bounds a user's explicit group memberships, and also those that come from its identity provider.
	MaxGroupsOfUser = 64
	// MaxAttachedPolicies and MaxInlinePolicies bound the policies of one user, group or role.
	MaxAttachedPolicies = 32
	MaxInlinePolicies   = 32
	// MaxPolicyVersions bounds the versions of a named policy.
	MaxPolicyVersions = 5
	// MaxIdentityTags bounds the tags of an identity.
	MaxIdentityTags = 50
	// MaxIdentitySize bounds the documents and tags of one identity, in bytes.
	MaxIdentitySize = 128 << 10
	// MaxIdentityPage bounds the identities of one response.
	MaxIdentityPage = 1000

	// An STS session lasts from MinSessionSeconds to MaxSessionSeconds. A role allows at least DefaultSessionSeconds.
	MinSessionSeconds     = 15 * 60
	DefaultSessionSeconds = 60 * 60
	MaxSessionSeconds     = 12 * 60 * 60
	// DefaultPauseKeysAfterMs is how long after a person's last sign-in the keys that they have created are suspended.
	DefaultPauseKeysAfterMs = 30 * 24 * 60 * 60 * 1000
)
