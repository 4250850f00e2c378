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
	// RootUser is the user who holds the service accounts of MinIO's root.
	RootUser = "minio-root"
)
