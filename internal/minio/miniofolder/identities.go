package miniofolder

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
)

const identityFolder, temporaryFolder = "config/iam/", "sts/"

// identityKind says where MinIO stores one kind of identity, and how it becomes an entry in a file of the export.
type identityKind struct {
	prefix, suffix, file string
	convert              func(text []byte) (any, error)
}

var identityKinds = []identityKind{
	{"users/", "/identity.json", "users.json", convertUser},
	{"service-accounts/", "/identity.json", "svcaccts.json", convertServiceAccount},
	{"groups/", "/members.json", "groups.json", keepJSON},
	{"policies/", "/policy.json", "policies.json", convertPolicy},
	{"policydb/users/", ".json", "user_mappings.json", keepJSON},
	{"policydb/groups/", ".json", "group_mappings.json", keepJSON},
	{"policydb/sts-users/", ".json", "stsuser_mappings.json", keepJSON},
}

// builtInPolicies returns the policies that MinIO has without storing them.
func builtInPolicies() map[string]any {
	allow := func(actions ...string) fields {
		return fields{"Effect": "Allow", "Action": actions, "Resource": []string{"arn:aws:s3:::*"}}
	}
	allowAll := func(service string) fields { return fields{"Effect": "Allow", "Action": []string{service + ":*"}} }
	policy := func(statements ...fields) fields { return fields{"Version": "2012-10-17", "Statement": statements} }
	return map[string]any{
		"readwrite":    policy(allow("s3:*")),
		"readonly":     policy(allow("s3:GetBucketLocation", "s3:GetObject")),
		"writeonly":    policy(allow("s3:PutObject")),
		"consoleAdmin": policy(allowAll("admin"), allowAll("kms"), allow("s3:*")),
		"diagnostics": policy(allow("admin:BandwidthMonitor", "admin:ConsoleLog", "admin:OBDInfo", "admin:Profiling", "admin:Prometheus",
			"admin:ServerInfo", "admin:ServerTrace", "admin:TopLocksInfo")),
	}
}

// identityObjects leaves out temporary credentials, as MinIO's export does.
func (s *Store) identityObjects(ctx context.Context) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		for o, err := range s.Objects(ctx, systemFolder, identityFolder) {
			name := strings.TrimPrefix(o.Name, identityFolder)
			mayBeIdentity := o.Err != nil || o.Exists() && strings.HasSuffix(name, ".json")
			if err == nil && (name == "format.json" || strings.HasPrefix(name, temporaryFolder) || !mayBeIdentity) {
				continue
			}
			if !yield(o, err) {
				return
			}
		}
	}
}

// CountTemporaryCredentials returns how many MinIO has stored, as far as they can be listed. Some may have expired.
func (s *Store) CountTemporaryCredentials(ctx context.Context) (count int) {
	for o, err := range s.Objects(ctx, systemFolder, identityFolder+temporaryFolder) {
		if err == nil && o.Exists() {
			count++
		}
	}
	return count
}

// Identities returns the files of `mc admin cluster iam export` by their base names. They contain secret keys. One
// unreadable identity fails all, because a missing group or policy could widen the access of others.
func (s *Store) Identities(ctx context.Context) (map[string][]byte, error) {
	entries := map[string]map[string]any{}
	for _, kind := range identityKinds {
		entries[kind.file] = map[string]any{}
	}
	entries["policies.json"] = builtInPolicies()
	total := 0
	for o, err := range s.identityObjects(ctx) {
		if err != nil {
			return nil, err
		}
		text, err := s.readSystemObject(ctx, o)
		if err != nil {
			return nil, err
		}
		total += len(o.Name) + len(text)
		if total > maxIdentities {
			return nil, tooLarge("the list of identities", maxIdentities, "bytes")
		}
		if err := s.addIdentity(entries, o.Name, text); err != nil {
			return nil, fmt.Errorf("%q: %w", systemFolder+"/"+o.Name, err)
		}
	}
	files := map[string][]byte{}
	for file, byName := range entries {
		text, err := json.Marshal(byName)
		if err != nil {
			return nil, errMalformed
		}
		files[file] = text
	}
	return files, nil
}

func (s *Store) addIdentity(entries map[string]map[string]any, path string, text []byte) error {
	at := slices.IndexFunc(identityKinds, func(k identityKind) bool {
		return strings.HasPrefix(path, identityFolder+k.prefix) && strings.HasSuffix(path, k.suffix)
	})
	if at < 0 {
		return unknownFormat("this kind of identity")
	}
	text, err := s.decryptConfig(path, text)
	if err != nil {
		return err
	}
	kind := identityKinds[at]
	entry, err := kind.convert(text)
	if err != nil {
		return errMalformed // The error of package json may quote a secret.
	}
	entries[kind.file][strings.TrimSuffix(strings.TrimPrefix(path, identityFolder+kind.prefix), kind.suffix)] = entry
	return nil
}

func keepJSON(text []byte) (any, error) {
	var raw json.RawMessage
	err := json.Unmarshal(text, &raw)
	return raw, err
}

// convertPolicy also accepts the bare document of older releases.
func convertPolicy(text []byte) (any, error) {
	wrapped := struct{ Policy json.RawMessage }{slices.Clone(text)}
	err := json.Unmarshal(text, &wrapped)
	return wrapped.Policy, err
}

type credentials struct {
	AccessKey, SecretKey, SessionToken, Status, ParentUser, Name, Description string
	Groups, Expiration                                                        json.RawMessage
}

func parseCredentials(text []byte) (credentials, error) {
	var identity struct{ Credentials credentials }
	if json.Unmarshal(text, &identity) != nil || identity.Credentials.SecretKey == "" {
		return credentials{}, errMalformed
	}
	return identity.Credentials, nil
}

func convertUser(text []byte) (any, error) {
	c, err := parseCredentials(text)
	status := map[string]string{"on": "enabled", "off": "disabled"}[c.Status]
	return fields{"secretKey": c.SecretKey, "status": cmp.Or(status, c.Status)}, err
}

// convertServiceAccount takes the restricting policy from the session token, a JWT. Without it the key would get all rights
// of its parent.
func convertServiceAccount(text []byte) (any, error) {
	c, err := parseCredentials(text)
	token := strings.SplitN(c.SessionToken, ".", 3)
	if err != nil || len(token) != 3 {
		return nil, errMalformed
	}
	var claims struct {
		Kind          string `json:"sa-policy"`
		SessionPolicy []byte
	}
	payload, err := base64.RawURLEncoding.DecodeString(token[1])
	if err := errors.Join(err, json.Unmarshal(payload, &claims)); err != nil {
		return nil, err
	}
	var policy any
	if len(claims.SessionPolicy) > 0 || claims.Kind != "inherited-policy" && claims.Kind != "embedded-policy" {
		policy, err = keepJSON(claims.SessionPolicy)
	}
	return fields{
		"parent": c.ParentUser, "accessKey": c.AccessKey, "secretKey": c.SecretKey, "groups": c.Groups, "status": c.Status,
		"name": c.Name, "description": c.Description, "expiration": c.Expiration, "claims": json.RawMessage(payload), "sessionPolicy": policy,
	}, err
}
