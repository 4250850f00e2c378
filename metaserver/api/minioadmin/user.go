package minioadmin

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/pb"
)

type userBody struct{ SecretKey, Status string }

// addUser creates a user with an access key of the same name. An existing user gets the new secret and status.
func addUser(r *request) (any, error) {
	var body userBody
	if err := r.decode(&body); err != nil {
		return nil, err
	}
	name := r.Params["accessKey"]
	if strings.EqualFold(name, miniopolicy.RootUser) {
		return nil, invalid("the user name %q is reserved for the service accounts of root; choose another name", name)
	}
	disabled, err := parseStatus(body.Status)
	if err != nil {
		return nil, err
	}
	if _, err := r.checkImport(name, name, body.SecretKey); err != nil {
		return nil, err
	}
	user, err := r.findOrCreate(&pb.Identity{Kind: identities.User, Name: name, Disabled: disabled})
	if err != nil {
		return nil, err
	}
	if user.Account != nil {
		return nil, conflict("the user %q signs in at an OIDC provider; choose another name", name)
	}
	// Set the new secret before the status, so that enabling the user never revives the old secret.
	_, err = r.service.ImportKey(r.ctx, &pb.KeyImportRequest{
		Id: name, Secret: body.SecretKey, Owner: &user.Owner, User: name, Inactive: new(false),
		Replace: true, KeepName: true, KeepGrants: true,
	})
	if err != nil {
		return nil, err
	}
	return nil, r.setDisabled(user, disabled)
}

func (r *request) setDisabled(user *pb.Identity, disabled bool) error {
	if !user.Disabled && !disabled {
		return nil
	}
	_, err := r.service.Update(r.ctx, identities.Ref(user), func(x *pb.Identity) error {
		x.Disabled = disabled
		return nil
	})
	return err
}

func setUserStatus(r *request) (any, error) {
	disabled, err := parseStatus(r.Params["status"])
	if err != nil {
		return nil, err
	}
	user, err := r.find(identities.User, r.Params["accessKey"])
	if err != nil {
		return nil, err
	}
	return nil, r.setDisabled(user, disabled)
}

func describeUser(x *pb.Identity) any {
	o := object{"status": statusOf(x), "updatedAt": date(x.GetChangedUnixMs())}
	if len(x.GetAttached()) > 0 {
		o["policyName"] = strings.Join(x.Attached, ",")
	}
	if groups := slices.Concat(x.GetGroups(), x.GetAccount().GetMirroredGroups()); len(groups) > 0 {
		o["memberOf"] = groups
	}
	return o
}

func showUser(r *request) (any, error) {
	user, err := r.find(identities.User, r.Params["accessKey"])
	return describeUser(user), err
}

func listUsers(r *request) (any, error) {
	all, err := r.list(identities.User, describeUser)
	return encrypted(all), err
}

func removeUser(r *request) (any, error) {
	return nil, r.remove(identities.User, r.Params["accessKey"])
}

func statusOf(x *pb.Identity) string {
	if x.GetDisabled() || slices.ContainsFunc(x.GetInlinePolicies(), isDisabledPolicy) {
		return "disabled"
	}
	return "enabled"
}
