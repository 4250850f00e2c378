package minioadmin

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// consoleAdmin is built into MinIO. In Ashlar no policy allows administration, so it has only its rights in S3, as after
// an import. It is stored as a named policy when it is first attached.
const consoleAdmin = "consoleAdmin"

const readWrite = "readwrite"

func newPolicy(name, document string) *pb.Identity {
	x := &pb.Identity{Kind: identities.Policy, Name: name}
	identities.SetDocument(x, document)
	return x
}

func newConsoleAdmin() *pb.Identity {
	document, _ := access.BuiltinPolicy(readWrite)
	t, _ := miniopolicy.Translate([]byte(document), "", false) // A built-in policy is valid.
	return newPolicy(consoleAdmin, t.Text)
}

// findPolicy also finds consoleAdmin before it is stored.
func (r *request) findPolicy(name string) (*pb.Identity, error) {
	if name != consoleAdmin {
		return r.find(identities.Policy, name)
	}
	stored, err := r.lookUp(identities.Policy, name)
	return cmp.Or(stored, newConsoleAdmin()), err
}

// checkTranslation refuses a MinIO policy whose translation has a problem. An import would warn about it, but a MinIO
// admin API response cannot carry a warning.
func checkTranslation(t *miniopolicy.Translation, err error) (*miniopolicy.Translation, error) {
	var why string
	switch {
	case err != nil:
		why = err.Error()
	case t.Problem() != "":
		why = t.Problem()
	case t.Policy == nil:
		why = "no statement has an effect"
	default:
		return t, nil
	}
	return nil, awsquery.Errorf(http.StatusBadRequest, "XMinioMalformedIAMPolicy",
		"the policy cannot be translated for Ashlar: %s; change the policy, or use `ashlar policy create`", why)
}

func addPolicy(r *request) (any, error) {
	name := r.Params["name"]
	if strings.Contains(name, ",") {
		return nil, invalid("the policy name %.128q must not contain a comma", name)
	}
	t, err := checkTranslation(miniopolicy.Translate(r.Body, "", false))
	if err != nil || t.IsBuiltIn(name) {
		return nil, err
	}
	policy, err := r.findOrCreate(newPolicy(name, t.Text))
	if err == nil && identities.Document(policy) != t.Text {
		_, err = r.service.Update(r.ctx, identities.Ref(policy), func(x *pb.Identity) error {
			identities.SetDocument(x, t.Text)
			return nil
		})
	}
	if err != nil {
		return nil, err
	}
	return nil, r.restrictUsersOf(policy)
}

func describePolicy(x *pb.Identity) any { return json.RawMessage(identities.Document(x)) }

func showPolicy(r *request) (any, error) {
	policy, err := r.findPolicy(r.Params["name"])
	if err != nil || r.Params["v"] != "2" {
		return describePolicy(policy), err
	}
	return object{"PolicyName": policy.Name, "Policy": describePolicy(policy)}, nil
}

func listPolicies(r *request) (any, error) {
	all, err := r.list(identities.Policy, describePolicy)
	for _, name := range access.BuiltinPolicies() {
		document, _ := access.BuiltinPolicy(name)
		all[name] = json.RawMessage(document)
	}
	if all[consoleAdmin] == nil {
		all[consoleAdmin] = describePolicy(newConsoleAdmin())
	}
	return all, err
}

func removePolicy(r *request) (any, error) { return nil, r.remove(identities.Policy, r.Params["name"]) }
