package miniomode

import (
	"cmp"
	"context"
	"log/slog"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// rootName is the name given to the root user's access key, by which the server finds that key on later starts.
const rootName = "root user (MINIO_ROOT_USER)"

var rootVariables = []string{"MINIO_ROOT_PASSWORD", "MINIO_SECRET_KEY", "MINIO_ROOT_USER", "MINIO_ACCESS_KEY"}

type rootUser struct {
	id, secret string
	// isDefault means that no variable has set the secret.
	isDefault bool
}

func (s *Start) readRootUser(line CommandLine, v *variables) error {
	id, secret := v.take("MINIO_ROOT_USER", "MINIO_ACCESS_KEY"), v.take("MINIO_ROOT_PASSWORD", "MINIO_SECRET_KEY")
	defaultID, defaultSecret := "minioadmin", "minioadmin"
	if line.Bitnami {
		defaultID, defaultSecret = "minio", "miniosecret"
	} else if (id == "") != (secret == "") {
		return refuse("set both MINIO_ROOT_USER and MINIO_ROOT_PASSWORD, or neither; the Docker secrets access_key and secret_key count as these")
	}
	switch empty := slices.IndexFunc(rootVariables, func(name string) bool { return v.empty[name] }); {
	case secret != "":
	case v.envFile != "" && !v.envFileHasValues:
		return refuse("MINIO_CONFIG_ENV_FILE: %s is empty or sets no MINIO_* variable, so root would get MinIO's well-known default credentials; set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD in it", v.envFile)
	case empty >= 0:
		return refuse("%s is set but empty, so root would get MinIO's well-known default credentials; check the environment file that should fill it", rootVariables[empty])
	case s.move.HasMinIOData && !s.hasStore:
		return rootUser{id: cmp.Or(id, defaultID), secret: defaultSecret}.refuseForMinIOData()
	case v.envFile != "":
		s.warn("MINIO_CONFIG_ENV_FILE: %s sets no MINIO_ROOT_PASSWORD, so the default credentials apply", v.envFile)
	}
	if v.passwordWithComment != "" {
		s.warn("MINIO_CONFIG_ENV_FILE: the # in %s and the text after it are part of the password, as in MinIO; if they are a comment, put the password in quotes",
			v.passwordWithComment)
	}
	s.root = rootUser{cmp.Or(id, defaultID), cmp.Or(secret, defaultSecret), secret == ""}
	if _, err := access.NewKey(s.root.id, s.root.secret); err != nil {
		return refuse("MINIO_ROOT_USER and MINIO_ROOT_PASSWORD: %s", protocol.AsError(err).Detail)
	}
	if s.root.secret == "minioadmin" || s.root.secret == "miniosecret" {
		s.warn("the root user %s has MinIO's well-known default credentials, so anybody who reaches this server controls it; set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD", s.root.id)
	}
	return nil
}

// ListKeyIDs returns the id of the root user, unless it has the default credentials of a throw-away store.
func (s *Start) ListKeyIDs() []string {
	if s.root.isDefault {
		return nil
	}
	return []string{s.root.id}
}

// refuseForMinIOData returns the error for giving MinIO's data to the default credentials u. MinIO's folders seldom show
// which credentials it had, so a missing environment file would open them to everybody.
func (u rootUser) refuseForMinIOData() error {
	return refuse("MINIO_ROOT_PASSWORD is not set, so MinIO's data would be served with the well-known default credentials; "+
		"set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD as they were for MinIO. To keep the default, set MINIO_ROOT_USER=%s and MINIO_ROOT_PASSWORD=%s",
		u.id, u.secret)
}

func hasRootName(k *pb.KeyInfo) bool { return k.GetName() == rootName && k.GetUser() == "" }

func isAdmin(k *pb.KeyInfo) bool {
	return slices.ContainsFunc(k.GetGrants(), func(g *pb.Grant) bool { return access.Verbs(g.GetVerbs()) == access.Admin })
}

// ensure makes u the only root user. Former ones are revoked first, so that a crash cannot leave one valid for ever.
func (u rootUser) ensure(ctx context.Context, operator *admin.Client, hasMinIOData bool, log *slog.Logger) error {
	current, err := operator.Key(ctx, u.id)
	switch {
	case err != nil && protocol.KindOf(err) != protocol.NotFound:
		return err
	case current.GetUser() != "":
		return refuse("MINIO_ROOT_USER is %s, which is a key of the user %s; choose another name", u.id, current.GetUser())
	}
	grants := append(apply.FirstKeyGrants(), &pb.Grant{Verbs: uint32(access.Admin)}, &pb.Grant{Verbs: uint32(access.Identity)})
	q := &pb.KeyImportRequest{
		Id: u.id, Secret: u.secret, Name: rootName, Grants: grants, Update: true, Declared: !u.isDefault, Replace: !u.isDefault && current != nil,
	}
	if err := u.checkNotOutdated(ctx, operator, q); err != nil {
		return err
	}
	if !hasRootName(current) || !isAdmin(current) {
		if err := u.revokeFormer(ctx, operator, log); err != nil {
			return err
		}
	}
	if u.isDefault && current == nil && hasMinIOData { // An earlier start has ended before it created root.
		return u.refuseForMinIOData()
	}
	imported, err := operator.ImportKey(ctx, q)
	if err != nil || !imported.GetChanged() {
		return err
	}
	return warnOfServiceAccounts(ctx, operator, log)
}

// checkNotOutdated refuses credentials that were replaced or revoked, because they may have leaked.
func (u rootUser) checkNotOutdated(ctx context.Context, operator *admin.Client, q *pb.KeyImportRequest) error {
	trial := proto.CloneOf(q)
	trial.DryRun = true
	_, err := operator.ImportKey(ctx, trial)
	switch {
	case protocol.KindOf(err) != protocol.PreconditionFailed:
		return err
	case u.isDefault:
		return refuseDefault()
	}
	return refuse("MINIO_ROOT_USER and MINIO_ROOT_PASSWORD are outdated: %s; set the present credentials, or new ones", protocol.AsError(err).Detail)
}

// warnOfServiceAccounts names the keys that anybody with root's former credentials may have created.
func warnOfServiceAccounts(ctx context.Context, operator *admin.Client, log *slog.Logger) error {
	for k, err := range operator.Keys(ctx) {
		if err != nil {
			return err
		}
		if k.GetUser() == miniopolicy.RootUser && !k.GetEnded() {
			log.Warn("root's credentials have changed, and its service account stays valid; if they were leaked, use `ashlar key revoke`",
				"key", k.GetId())
		}
	}
	return nil
}

func (u rootUser) revokeFormer(ctx context.Context, operator *admin.Client, log *slog.Logger) error {
	for k, err := range operator.Keys(ctx) {
		switch {
		case err != nil:
			return err
		case u.isDefault:
			return refuseDefault()
		case k.GetId() == u.id:
		case hasRootName(k): // even if its grants were edited
			if err := operator.RevokeKey(ctx, k.GetId()); err != nil {
				return err
			}
			log.Info("MINIO_ROOT_USER has changed, so the former root user is revoked", "key", k.GetId())
		case isAdmin(k):
			log.Warn("another admin key stays valid; if it is a former root user that was renamed, run `ashlar key revoke ID`", "key", k.GetId())
		}
	}
	return nil
}

// refuseDefault returns the error for starting with MinIO's well-known default credentials on a store that has its own.
// Otherwise a forgotten variable would open the store to everybody.
func refuseDefault() error {
	return refuse("this store has credentials of its own, so it does not fall back to MinIO's defaults; set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD")
}
