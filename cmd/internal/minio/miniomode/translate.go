// Package miniomode translates MinIO's command line, variables and data folders into a start of `ashlar server`.
//
// [Translate] only reads, so a refused start leaves the data folders untouched. [Start.Provision] adds what the server
// has no flags for: the root user, webhooks, MinIO's data, and the buckets that folders and variables ask for.
//
// Invariant: each MINIO_* variable that has a value is used, is named in a warning, or stops the start.
package miniomode

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/minio/minioimport"
	"github.com/ashlar/ashlar/cmd/internal/minio/movein"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

const defaultPort, bitnamiConsolePort = "9000", "9001"

// CommandLine is MinIO's command line.
type CommandLine struct {
	// Folders are the data folders as given. Expand expands ranges such as {1...4} in them.
	Folders                                      []string
	Expand                                       func(...string) ([]string, error)
	Address, ConsoleAddress, CertsDir, ConfigDir string
	// Bitnami is set if no subcommand was given, as in Bitnami's MinIO image. That image's defaults then apply.
	Bitnami bool
	// Move and Place are Choice and Place of movein.Config.
	Move  string
	Place advice.Place

	// root replaces / in tests.
	root string
}

// Start describes the equivalent start of `ashlar server`.
type Start struct {
	*movein.Mover
	// Disks are the positional arguments for `ashlar server`, and Flags its flag values by name.
	Disks []string
	Flags map[string]string
	// RootKey encrypts the disks, unless it is nil.
	RootKey  *atrest.RootKey
	Warnings []string
	// PresetFiles are the files that were read because MinIO's image reads them.
	PresetFiles []string
	// HasOrigins means that a variable names the origins for CORS.
	HasOrigins bool
	// MayHaveOtherFolders is set by the caller if the store may have other machines, or folders for metadata.
	MayHaveOtherFolders bool

	move    movein.Config
	root    rootUser
	buckets []defaultBucket
	// webhooks are those of the variables. A move adds those of MinIO's stored settings.
	webhooks []minioimport.Webhook
	// caFolder has the CAs that MinIO trusts. mcFolder has the configuration of mc, or is empty if that gets no alias.
	caFolder, mcFolder string
	// unencrypted are those of Disks that have a store without encryption.
	unencrypted []string
	// hasStore means that at least one of Disks has a store.
	hasStore bool
	// watched are the data folders whose subfolders become buckets. seen has the subfolders that were handled.
	watched []watchedFolder
	seen    map[string]bool
}

// Translate converts MinIO's command line and environment (as from os.Environ) into settings for `ashlar server`. It
// returns InvalidArgument if Ashlar cannot honor them safely.
func Translate(line CommandLine, environ []string) (*Start, error) {
	v, err := readVariables(line, environ)
	if err != nil {
		return nil, err
	}
	s := &Start{Flags: map[string]string{"allow-public": "true", "minio-access": "true"}, seen: map[string]bool{}}
	v.readWebhookFiles()
	s.move.Variables = maps.Clone(v.unused)
	for _, step := range []func(CommandLine, *variables) error{
		s.findDisks, s.readDefaultBuckets, s.refuseOrphans, s.readRootUser, s.readAddresses, s.findCertificate, s.readEncryption,
		s.checkParity, s.readWebhooks, s.findAlias, s.prepareMove,
	} {
		if err := cmp.Or(step(line, v), v.err); err != nil {
			return nil, cmp.Or(v.err, err)
		}
	}
	s.reportPresets(v)
	return s, s.reportUnused(v)
}

func (s *Start) prepareMove(line CommandLine, _ *variables) (err error) {
	s.move.Choice = line.Move
	s.move.Place = line.Place
	s.move.Source.RootUser, s.move.Source.RootPassword = s.root.id, s.root.secret
	s.Mover, err = movein.New(s.move)
	return err
}

func refuse(format string, args ...any) error {
	return protocol.Errorf(protocol.InvalidArgument, format, args...)
}

func (s *Start) warn(format string, args ...any) {
	s.Warnings = append(s.Warnings, fmt.Sprintf(format, args...))
}

func (s *Start) set(flag, value string) {
	if value != "" {
		s.Flags[flag] = value
	}
}

func (s *Start) readAddresses(line CommandLine, v *variables) error {
	address := cmp.Or(v.takeAddress(line.Address, "MINIO_ADDRESS", "MINIO_API_PORT_NUMBER"), ":"+defaultPort)
	_, port, _ := net.SplitHostPort(address)
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return refuse("the S3 address %s must have the form HOST:PORT or :PORT", protocol.Quote(address))
	}
	s.set("s3-listen", address)
	if port != defaultPort {
		s.set("base-port", strconv.Itoa(basePortOfRange(int(number))))
	}
	s.set("region", v.take("MINIO_SITE_REGION", "MINIO_REGION", "MINIO_REGION_NAME"))
	origins := v.take("MINIO_API_CORS_ALLOW_ORIGIN")
	s.HasOrigins = origins != ""
	s.set("cors-origins", cmp.Or(origins, "*"))
	s.set("s3-url", v.take("MINIO_SERVER_URL"))
	domain, others, _ := strings.Cut(v.take("MINIO_DOMAIN"), ",")
	if s.set("domain", domain); others != "" {
		s.warn("only the first name in MINIO_DOMAIN is used; clients of %s must use path-style requests", others)
	}
	s.readConsole(line, v)
	return nil
}

func (s *Start) readConsole(line CommandLine, v *variables) {
	if !v.takeSwitch("MINIO_BROWSER", true) {
		s.set("no-console", "true")
		return
	}
	if line.Bitnami {
		s.set("console-listen", ":"+bitnamiConsolePort)
	}
	s.set("console-listen", v.takeAddress(line.ConsoleAddress, "MINIO_CONSOLE_ADDRESS", "MINIO_CONSOLE_PORT_NUMBER"))
	public := v.take("MINIO_BROWSER_REDIRECT_URL")
	if u, err := url.Parse(public); err == nil && strings.Trim(u.Path, "/") != "" {
		s.warn("MINIO_BROWSER_REDIRECT_URL has no effect: the console cannot be served below the path %s; give it a host name or port of its own", u.Path)
		return
	}
	s.set("console-url", public)
}

// findCertificate looks for the TLS certificate and private key in MinIO's certificate folder. It falls back to plain
// HTTP only if both are missing.
func (s *Start) findCertificate(line CommandLine, v *variables) error {
	scheme := strings.ToLower(v.take("MINIO_SCHEME"))
	if scheme != "" && scheme != "http" && scheme != "https" {
		return refuse("MINIO_SCHEME must be http or https, not %s", protocol.Quote(scheme))
	}
	named := line.CertsDir
	if named == "" {
		named = v.take("MINIO_CERTS_DIR")
	}
	dir := cmp.Or(named, filepath.Join(cmp.Or(line.ConfigDir, filepath.Join(v.findHome(), ".minio")), "certs"))
	if named == "" && (line.Bitnami || scheme == "https") && exists("/certs") {
		dir = "/certs"
	}
	s.caFolder = filepath.Join(dir, "CAs")
	certificate, key := filepath.Join(dir, "public.crt"), filepath.Join(dir, "private.key")
	_, err := os.Lstat(certificate)
	switch {
	case err == nil || exists(key):
		s.set("https-cert", certificate)
		s.set("https-key", key)
		if more, _ := filepath.Glob(filepath.Join(dir, "*", "private.key")); len(more) > 0 {
			s.warn("only %s is served, not the certificates in subfolders; it must cover all host names", certificate)
		}
		return nil
	case scheme == "https":
		return refuse("MINIO_SCHEME=https needs public.crt and private.key in %s: %w", dir, err)
	case !os.IsNotExist(err) && (named != "" || line.ConfigDir != "" || exists(dir)):
		return refuse("the certificate folder must be readable: %w", err)
	case named != "":
		s.warn("%s has no public.crt, so HTTPS is off", dir)
	}
	s.set("allow-http", "true")
	return nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// readEncryption uses MinIO's static key as the root key. Both are 32 bytes in Base64.
func (s *Start) readEncryption(_ CommandLine, v *variables) (err error) {
	source, undo := "MINIO_KMS_SECRET_KEY", "unset the variable"
	if path := v.unused[source+"_FILE"]; path != "" {
		source, undo = "the key in "+path, "set MINIO_KMS_SECRET_KEY_FILE to an empty value to stay unencrypted"
	}
	value := v.take("MINIO_KMS_SECRET_KEY")
	if value == "" {
		return nil
	}
	v.take("MINIO_KMS_AUTO_ENCRYPTION") // Every object is encrypted.
	s.move.Source.KMSKey = value
	_, key, _ := strings.Cut(value, ":")
	if s.RootKey, err = atrest.ParseRootKey([]byte(key)); err != nil {
		return refuse("%s must have the form NAME:KEY, with a key of 32 bytes in Base64", source)
	}
	if len(s.unencrypted) > 0 && s.move.HasMinIOData && !movein.HasFreed(s.Disks) {
		return refuse("%s asks for encryption, but the store in %s was created without it; %s, or %s", source, s.unencrypted[0], undo, movein.AddKeyLater)
	}
	if len(s.unencrypted) > 0 {
		return refuse("%s asks for encryption, but the store in %s was created without it; %s, or start on an empty folder and copy the buckets with `ashlar import`",
			source, s.unencrypted[0], undo)
	}
	return nil
}

// checkParity refuses a storage class that asks for more protection than a store on these disks can give.
func (s *Start) checkParity(_ CommandLine, v *variables) error {
	const name = movein.ParityVariable
	class := v.take(name)
	if class == "" {
		return nil
	}
	most := movein.MaxParity(len(s.Disks))
	switch parity, isValid := movein.ParseParity(class); {
	case !isValid:
		return refuse("%s must have the form EC:NUMBER, not %s", name, protocol.Quote(class))
	case parity > most:
		return refuse("%s=%s asks for more protection than Ashlar gives on these drives; lower it to EC:%d, or unset it", name, class, most)
	}
	s.move.Parity = class
	return nil
}
