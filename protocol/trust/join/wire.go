package join

import "github.com/ashlar/ashlar/protocol"

// Paths of the admin port. All take POST with a JSON body.
const (
	PathEnroll = "/v1/admin/enroll"
	PathRenew  = "/v1/admin/renew"
	PathRevive = "/v1/admin/revive"
)

// MaxHosts bounds the hosts in one certificate.
const MaxHosts = 8

// Request asks for a certificate. Renew and Revive send an empty one, because the old certificate has all the
// information.
type Request struct {
	// Token and Secret are the id and the secret of the join token.
	Token  []byte `json:"token,omitempty"`
	Secret []byte `json:"secret,omitempty"`
	// Role is the role that the token must have.
	Role string `json:"role"`
	// Key is the public key, in PKIX form.
	Key []byte `json:"key"`
	// ID is a blockserver's id. With the role admin, it requests the admin certificate of that blockserver's machine,
	// which can be renewed even after it expires, like the blockserver's own (Revive). Other certificates have no ID.
	ID string `json:"id,omitempty"`
	// Hosts are those at which others reach the server.
	Hosts []string `json:"hosts,omitempty"`
	// Server describes the joining server, so that the cluster can reject it before the join token is consumed.
	Server Candidate `json:"server,omitzero"`
}

// Candidate has the properties for which a cluster would later refuse a joining server. Zero values are not checked.
type Candidate struct {
	// Plain means that the server has an unencrypted folder.
	Plain bool `json:"plain,omitempty"`
	// Cluster is the id of the cluster that the joining server's data folders belong to.
	Cluster protocol.ID `json:"cluster,omitzero"`
	// FeatureLevel is the highest feature level that the joining metaserver supports.
	FeatureLevel uint32 `json:"feature_level,omitempty"`
	// Address is that of a blockserver which has never registered. Replaces means that an operator has given up the node
	// that has this address now.
	Address  string `json:"address,omitempty"`
	Replaces bool   `json:"replaces,omitempty"`
}

// Answer has a certificate and the addresses of the metaservers.
type Answer struct {
	Cluster protocol.ID `json:"cluster"`
	// Certificate is in PEM, followed by that of the CA.
	Certificate string `json:"certificate"`
	// Authority holds the CA, including its private key. Only metaservers receive it.
	Authority string  `json:"authority,omitempty"`
	Servers   Servers `json:"servers"`
	// EncryptionRequired tells a server with an unencrypted folder that it would be refused, before it saves any secret
	// there.
	EncryptionRequired bool `json:"encryption_required,omitempty"`
}

// Servers has the addresses of the metaservers.
type Servers struct {
	Client []string `json:"client"`
	Admin  []string `json:"admin"`
}
