package minioimport

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/minio/miniofolder"
)

// Safeguard is a setting of MinIO's server that has restricted or recorded access, and that Ashlar does not have.
type Safeguard struct {
	// Setting is its name in `mc admin config`.
	Setting string
	// Loss says what happens without it, and what the operator can do. It quotes no value, which may be secret.
	Loss string
	// overrulesPolicies means that the stored users and policies may allow more than MinIO did.
	overrulesPolicies bool
}

// Safeguards are those of one MinIO.
type Safeguards struct {
	// List has an entry with the Setting UnknownSettings if they cannot be read.
	List []Safeguard
	// CORSOrigins is set if MinIO allowed only these, and no variable says so.
	CORSOrigins string
}

const (
	// UnknownSettings stands for all settings, if they cannot be read.
	UnknownSettings = "config.json"
	// RootAccess disables the root user and its service accounts.
	RootAccess = "api root_access"

	lossOfPlugin = "a plugin decided what users may do; here their stored policies decide, which may allow more"
	lossOfAudit  = "requests were sent to an audit target; here they are not, unless you collect the file in ASHLAR_SERVER_ACCESS_LOG"
)

// targetSafeguards are in force if a target of the subsystem has a value for the key, and is not turned off.
var targetSafeguards = []struct {
	subsystem, key, loss string
	overrulesPolicies    bool
}{
	{"policy_plugin", "url", lossOfPlugin, true},
	{"policy_opa", "url", lossOfPlugin, true},
	{"identity_ldap", "server_addr", "users came from LDAP; here only the users on MinIO's drives exist, whom MinIO may have ignored", true},
	{"etcd", "endpoints", "users and policies were in etcd; here only those on MinIO's drives exist, which may be outdated", true},
	{"audit_webhook", "endpoint", lossOfAudit, false},
	{"audit_kafka", "brokers", lossOfAudit, false},
}

// FindSafeguards reads the stored settings. As in MinIO, the MINIO_* variables take precedence.
func FindSafeguards(ctx context.Context, store *miniofolder.Store, variables map[string]string) Safeguards {
	config, err := store.ServerConfig(ctx)
	if err != nil {
		return Safeguards{List: append(FindDisabledRoot(variables).List, Safeguard{
			UnknownSettings, "the server's settings cannot be read, and may have disabled root or named a policy plugin: " + err.Error(), true,
		})}
	}
	return serverSettings{config, variables}.findSafeguards()
}

// FindDisabledRoot returns the safeguard that MINIO_API_ROOT_ACCESS asks for, if any.
func FindDisabledRoot(variables map[string]string) Safeguards {
	found := serverSettings{variables: variables}.findSafeguards()
	return Safeguards{List: slices.DeleteFunc(found.List, func(s Safeguard) bool { return s.Setting != RootAccess })}
}

type serverSettings struct {
	stored    miniofolder.ServerConfig
	variables map[string]string
}

func (s serverSettings) findSafeguards() (found Safeguards) {
	add := func(setting, loss string, overrulesPolicies bool) {
		found.List = append(found.List, Safeguard{setting, loss, overrulesPolicies})
	}
	if IsOff(s.get("api", miniofolder.DefaultTarget, "root_access")) {
		add(RootAccess, "the root user was disabled; here it has all rights, so give it a new MINIO_ROOT_PASSWORD that nobody else knows", false)
	}
	if secret := s.stored["credentials"][miniofolder.DefaultTarget]["secret_key"]; secret != "" && secret != "minioadmin" && !s.hasRootPassword() {
		add("credentials", "root had a stored password; here it has the well-known default, so set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD", false)
	}
	for _, t := range targetSafeguards {
		if s.hasTarget(t.subsystem, t.key) {
			add(t.subsystem, t.loss, t.overrulesPolicies)
		}
	}
	origins := s.stored["api"][miniofolder.DefaultTarget]["cors_allow_origin"]
	if s.variables["MINIO_API_CORS_ALLOW_ORIGIN"] == "" && !slices.Contains(strings.Split(origins, ","), "*") {
		found.CORSOrigins = origins
	}
	return found
}

func (s serverSettings) get(subsystem, target, key string) string {
	return cmp.Or(s.variables[variableOf(subsystem, target, key)], s.stored[subsystem][target][key])
}

func variableOf(subsystem, target, key string) string {
	variable := "MINIO_" + strings.ToUpper(subsystem+"_"+key)
	if target != miniofolder.DefaultTarget {
		variable += "_" + target
	}
	return variable
}

func (s serverSettings) hasTarget(subsystem, key string) bool {
	isInForce := func(target string) bool {
		// A variable also enables the default target, which is stored as turned off.
		isStored := s.get(subsystem, target, key) == s.stored[subsystem][target][key]
		return s.get(subsystem, target, key) != "" && (!isStored || !IsOff(s.get(subsystem, target, "enable")))
	}
	for target := range s.stored[subsystem] {
		if isInForce(target) {
			return true
		}
	}
	return isInForce(miniofolder.DefaultTarget)
}

func (s serverSettings) hasRootPassword() bool {
	return slices.ContainsFunc([]string{"MINIO_ROOT_PASSWORD", "MINIO_SECRET_KEY"}, func(name string) bool {
		return s.variables[name] != "" || s.variables[name+"_FILE"] != ""
	})
}

// IsOff reports whether a value turns one of MinIO's switches off.
func IsOff(value string) bool {
	return slices.Contains([]string{"off", "false", "no", "0", "disabled"}, strings.ToLower(value))
}
