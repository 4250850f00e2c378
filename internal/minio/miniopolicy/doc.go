// Package miniopolicy translates MinIO's policies, for the import of identities and for the calls of `mc admin`. Nobody gets
// more rights than in MinIO: an Allow that cannot be translated is dropped, and such a Deny is widened. [Decide] applies
// the rules of MinIO that no policy can express.
//
// MinIO's decisions were learned from its responses. TestIdentitiesOfMinIO in package cli, and the tests in
// integration/minioaccess, ask a real server again.
package miniopolicy

const (
	// Imported is the description of the identities that an import has created, and the Id of its bucket policies.
	Imported = "imported from MinIO"
	// Administered is the description of the identities that `mc admin` has created.
	Administered = "created with mc admin"
	// Exempt is the only description that can replace one of those two in a user, because they restrict its rights.
	Exempt = "exempt from the rules of MinIO"
	// RootUser is the user who holds the service accounts of MinIO's root.
	RootUser = "minio-root"
)

// IsMark reports whether a description marks an identity as MinIO's. Other identities keep Ashlar's semantics.
func IsMark(description string) bool { return description == Imported || description == Administered }
