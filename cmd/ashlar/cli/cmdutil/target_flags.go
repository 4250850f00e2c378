package cmdutil

import (
	"crypto/tls"
	"crypto/x509"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/internal/s3/remote"
	"github.com/ashlar/ashlar/internal/text/textfile"
	"github.com/ashlar/ashlar/protocol"
)

// StoreFlags say how to reach another S3 store.
type StoreFlags struct {
	role, keyFile, caFile, region string
	fromEnv                       bool
}

// Bind adds the flags. role is "source" or "target", and begins their names.
func (f *StoreFlags) Bind(cmd *cobra.Command, role string) {
	f.role = role
	flags := cmd.Flags()
	flags.StringVar(&f.keyFile, role+"-key", "", "`file` with the "+role+"'s access key; - is standard input")
	flags.BoolVar(&f.fromEnv, "from-env", false, "take the "+role+"'s key from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	flags.StringVar(&f.caFile, role+"-ca", "", "`file` with the certificate authority (CA) of the "+role+", if the system does not trust it")
	flags.StringVar(&f.region, role+"-region", s3.DefaultRegion, "`name` of the "+role+"'s region; most stores report it")
}

// Read reads the key and the CA that the flags name.
func (f *StoreFlags) Read(a *app.App, endpoint string) (s3.ImportSource, error) {
	store := s3.ImportSource{Endpoint: endpoint, Region: f.region}
	if f.fromEnv == (f.keyFile != "") {
		return store, protocol.Errorf(protocol.InvalidArgument, "give the %s's key with either --%[1]s-key FILE or --from-env", f.role)
	}
	files := []string{f.keyFile}
	if f.fromEnv {
		files = nil
		store.Token, _ = a.Env("AWS_SESSION_TOKEN")
	}
	key, err := ReadImportedKey(a, files, f.fromEnv)
	if store.Key = s3.OneKey(key); err != nil || f.caFile == "" {
		return store, err
	}
	text, err := textfile.Read(f.caFile)
	if err != nil {
		return store, protocol.Errorf(protocol.InvalidArgument, "--%s-ca: %w", f.role, err)
	}
	if store.TLS = (&tls.Config{RootCAs: x509.NewCertPool()}); !store.TLS.RootCAs.AppendCertsFromPEM(text) {
		return store, protocol.Errorf(protocol.InvalidArgument,
			"--%s-ca: %s has no certificate in PEM format; name the file with the %[1]s's CA certificate", f.role, protocol.Quote(f.caFile))
	}
	return store, nil
}

// TargetFlags say how to open an export, in a folder or in an S3 store.
type TargetFlags struct {
	StoreFlags
	IdentityFile string
	// BytesPerSecond limits the throughput to and from the export. 0 sets no limit.
	BytesPerSecond int64
	// Parallel is how many files are written at once.
	Parallel   int
	recipients []string
	breakLock  bool
	cmd        *cobra.Command
}

// Bind adds the flags that reading needs.
func (f *TargetFlags) Bind(cmd *cobra.Command, role string) {
	f.cmd = cmd
	f.StoreFlags.Bind(cmd, role)
	cmd.Flags().StringVar(&f.IdentityFile, "age-identity", "", "`file` from age-keygen with the key of an encrypted export")
}

// BindWriter adds the further flags that writing needs.
func (f *TargetFlags) BindWriter(cmd *cobra.Command) {
	cmd.Flags().StringSliceVar(&f.recipients, "age-recipient", nil, "also encrypt to this public `key`; may be repeated")
	cmd.Flags().BoolVar(&f.breakLock, "break-lock", false, "remove another machine's lock from an S3 target; its export must have ended")
}

// Open opens a folder or a URL. keys is nil without --age-identity. The caller applies target.Encrypt.
func (f *TargetFlags) Open(a *app.App, arg string) (t target.Target, keys *target.Keys, err error) {
	switch {
	case strings.Contains(f.IdentityFile, "AGE-SECRET-KEY-"):
		err = protocol.Errorf(protocol.InvalidArgument, "--age-identity must name a file, and not be the key itself")
	case f.cmd.Flags().Changed("age-recipient") && len(f.recipients) == 0:
		err = protocol.Errorf(protocol.InvalidArgument, "--age-recipient must be a public key, but is empty")
	case f.IdentityFile != "":
		keys, err = target.ReadKeys(f.IdentityFile, f.recipients)
	case f.cmd.Flags().Changed("age-identity"): // An unset shell variable must not turn encryption off.
		err = protocol.Errorf(protocol.InvalidArgument, "--age-identity must name a file, but is empty")
	case len(f.recipients) > 0:
		err = protocol.Errorf(protocol.InvalidArgument, "--age-recipient also needs --age-identity, because each run reads the previous catalog")
	}
	if err != nil {
		return nil, nil, err
	}
	if !target.IsURL(arg) {
		t, err = target.OpenFolder(arg)
		return target.Throttle(t, f.BytesPerSecond), keys, err
	}
	store, err := f.Read(a, "")
	if err != nil {
		return nil, nil, err
	}
	cfg := target.S3Config{URL: arg, BreakLock: f.breakLock, Parallel: f.Parallel, Access: remote.Config{
		KeyID: store.Key.ID, Secret: store.Key.Secret, Token: store.Token, Region: store.Region, TLS: store.TLS, Role: f.role,
	}}
	if a.ConfigFile != "" {
		cfg.StateFolder = filepath.Join(filepath.Dir(a.ConfigFile), "export-locks")
	}
	t, err = target.OpenS3(cfg)
	return target.Throttle(t, f.BytesPerSecond), keys, err
}
