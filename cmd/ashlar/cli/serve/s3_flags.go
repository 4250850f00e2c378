package serve

import (
	"cmp"
	"log/slog"
	"regexp"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/cmd/internal/server/gateway"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// defaultCache is the default size of the block cache.
const defaultCache = "256MiB"

// maxCache bounds --cache and --max-memory, in bytes.
const maxCache = 1 << 50

// gatewayFlags are the flags that `ashlar s3` and `ashlar server` share.
type gatewayFlags struct {
	httpsCert, httpsKey, domain, region   string
	metricsListen, accessLog              string
	cache, maxMemory                      string
	trustedProxies, corsOrigins           []string
	websiteListen, websiteDomain          string
	s3URL, websiteURL                     string
	websiteExclude, httpsHosts            []string
	keepUploads, stallTimeout             time.Duration
	allowHTTP, allowPublic, noSignatureV2 bool
	minioAccess                           bool
	// minioRequests has no flag. MinIO mode sets it, so that names keep their meaning with minio-access=false.
	minioRequests bool

	// The method check fills in the defaults of limits, and sets the fields below.
	limits gateway.Limits
	// heapTarget is the soft memory limit of the process, in bytes.
	heapTarget int64
	// maxBudget is the client.Config.MaxMemoryBudget of the gateway.
	maxBudget int64
	proxies   s3.Proxies
	// certificate is nil without --https-cert.
	certificate *gateway.Certificate
}

func (f *gatewayFlags) bind(flags *pflag.FlagSet) {
	flags.StringVar(&f.httpsCert, "https-cert", "", "`file` with the certificate that S3 clients see, and those of its CAs")
	flags.StringVar(&f.httpsKey, "https-key", "", "`file` with the private key of that certificate (default: the file in --https-cert)")
	flags.StringSliceVar(&f.httpsHosts, "https-hosts", nil, "further `hosts` for the HTTPS certificate from the cluster's CA, such as a load balancer")
	flags.StringVar(&f.s3URL, "s3-url", "", "public `URL` of S3, for presigned URLs and printed settings, if a proxy or a container's port leads to it")
	flags.StringVar(&f.domain, "domain", "", "domain `name` of this gateway, for virtual-hosted-style requests to BUCKET.NAME")
	flags.StringVar(&f.region, "region", s3.DefaultRegion, "`name` of the region reported to clients; they may use any")
	flags.StringVar(&f.websiteListen, "website-listen", "", "`address` on which the websites of buckets are served; it needs --allow-public (default: none)")
	flags.StringVar(&f.websiteDomain, "website-domain", "", "domain `name` of websites, which are at BUCKET.NAME (default: that of --domain)")
	flags.StringVar(&f.websiteURL, "website-url", "", "public `URL` of websites behind a proxy, as in https://BUCKET.example.net; it sets --website-domain")
	flags.StringSliceVar(&f.websiteExclude, "website-exclude", nil, "host `names` that are never a website, such as that of a separate console")
	flags.StringVar(&f.metricsListen, "metrics-listen", "", "`address` on loopback for Prometheus metrics (default: none)")
	flags.StringVar(&f.accessLog, "access-log", "", "`file` for the access log, with one line of JSON for each request (default: none)")
	flags.StringVar(&f.cache, "cache", defaultCache, "`size` of the in-memory read cache; 0 disables it")
	flags.StringVar(&f.maxMemory, "max-memory", "",
		"`size` of the memory for requests in progress (default: 2GiB, or half of what the process may use beside caches and other roles)")
	flags.IntVar(&f.limits.Conns, "max-connections", 0,
		"maximum `number` of connections (default: 8 for each MiB of --max-memory, or what the limit on open files allows)")
	flags.IntVar(&f.limits.ConnsPerAddress, "max-connections-per-address", 0,
		"maximum `number` of connections from one IP address (default: seven eighths of all)")
	flags.DurationVar(&f.stallTimeout, "stall-timeout", s3.DefaultStallTimeout, "abort a request whose client sends or receives nothing for this `time`")
	flags.DurationVar(&f.keepUploads, "keep-uploads", s3.DefaultKeepUploads, "delete multipart uploads that began this long ago and were never completed")
	flags.BoolVar(&f.allowPublic, "allow-public", false, "let bucket policies and ACLs such as public-read give access to everybody, without a key")
	flags.BoolVar(&f.minioAccess, "minio-access", false,
		"apply MinIO's rules of access: ACLs are ignored, and public bucket policies give users nothing; names lose their leading slashes")
	flags.StringSliceVar(&f.corsOrigins, "cors-origins", nil,
		"`origins` whose pages may use buckets that have no CORS rules, such as https://app.example.com, or * for all")
	flags.BoolVar(&f.noSignatureV2, "no-signature-v2", false, "refuse Signature Version 2, which boto3 uses for presigned URLs and forms by default")
	flags.BoolVar(&f.allowHTTP, "allow-http", false, "accept plain HTTP from other machines, on the same port as HTTPS")
	flags.StringSliceVar(&f.trustedProxies, "trusted-proxies", nil,
		"IP `addresses` or CIDR ranges of reverse proxies whose Forwarded and X-Forwarded-* headers are trusted")
}

// check reads the values of the flags, before any port is opened.
func (f *gatewayFlags) check(cmd *cobra.Command, logger *slog.Logger, process gateway.Resources) (err error) {
	if f.limits, err = f.fitLimits(cmd, process); err != nil {
		return err
	}
	if need := process.FullLoad(f.limits); need > process.Memory {
		logger.Warn("at full load, this process may need more memory than it may use; raise its limit, or lower --max-memory and the caches",
			"needs", text.Size(uint64(need)), "limit", text.Size(uint64(process.Memory)))
	}
	server.LimitProcess(process)
	f.heapTarget = process.HeapTarget(f.limits)
	f.maxBudget = process.MaxMemoryBudget(f.limits)
	if f.proxies, err = s3.ParseProxies(f.trustedProxies); err != nil {
		return server.BlameFlag("trusted-proxies", err)
	}
	if err := cmp.Or(f.checkWebsites(), f.checkURLs(), f.checkOrigins()); err != nil {
		return err
	}
	switch {
	case f.httpsCert != "":
		if f.certificate, err = gateway.OpenCertificate(f.httpsCert, cmp.Or(f.httpsKey, f.httpsCert), logger); err != nil {
			return server.BlameFlag("https-cert", err)
		}
	case f.httpsKey != "":
		return protocol.Errorf(protocol.InvalidArgument, "--https-key needs --https-cert; name the certificate that belongs to the key")
	}
	return nil
}

var plainHostName = regexp.MustCompile(`^([\w-]+(\.[\w-]+)*\.?)?$`)

// checkWebsites validates the website flags. It refuses host names that cannot match any request: an excluded host
// given with a port, for example, would exclude nothing.
func (f *gatewayFlags) checkWebsites() error {
	const form = "--%s must be a host name such as example.com, without a scheme, a port or a wildcard, not %s"
	if f.websiteListen != "" && !f.allowPublic {
		return protocol.Errorf(protocol.InvalidArgument, "--website-listen serves public objects without a key; add --allow-public")
	}
	if !plainHostName.MatchString(f.websiteDomain) {
		return protocol.Errorf(protocol.InvalidArgument, form, "website-domain", protocol.Quote(f.websiteDomain))
	}
	for _, name := range f.websiteExclude {
		if !plainHostName.MatchString(name) {
			return protocol.Errorf(protocol.InvalidArgument, form, "website-exclude", protocol.Quote(name))
		}
	}
	return nil
}

// config returns the gateway's configuration. check must have been called.
func (f *gatewayFlags) config(logger *slog.Logger) server.GatewayConfig {
	return server.GatewayConfig{
		S3: s3.Config{
			Domain: f.domain, Region: f.region, KeepUploads: f.keepUploads, AllowPublic: f.allowPublic, MinIOAccess: f.minioAccess, Logger: logger,
			StallTimeout: f.stallTimeout, NoSignatureV2: f.noSignatureV2, TrustedProxies: f.proxies, CORSOrigins: f.corsOrigins,
			Websites: s3.Websites{Domain: cmp.Or(f.websiteDomain, f.domain), Reserved: f.websiteExclude}, MinIORequests: f.minioRequests,
		},
		Limits: f.limits, Certificate: f.certificate, AllowHTTP: f.allowHTTP, AccessLog: f.accessLog, MetricsListen: f.metricsListen,
		WebsiteListen: f.websiteListen, URL: f.s3URL, WebsiteURL: f.websiteURL, HTTPSHosts: f.httpsHosts,
	}
}

// cacheSize reads --cache.
func (f *gatewayFlags) cacheSize() (int64, error) { return parseMemory("cache", f.cache) }

// parseMemory reads the value of a flag, in bytes.
func parseMemory(flag, input string) (int64, error) {
	n, err := text.ParseCapacity(input)
	if err == nil && n > maxCache {
		err = protocol.Errorf(protocol.InvalidArgument, "the size must be at most %s, not %s", text.Size(maxCache), input)
	}
	if err != nil {
		return 0, server.BlameFlag(flag, err)
	}
	return int64(n), nil
}

// fitLimits returns the gateway's limits. Those that no flag sets get defaults scaled to the resources of this process.
func (f *gatewayFlags) fitLimits(cmd *cobra.Command, process gateway.Resources) (l gateway.Limits, err error) {
	l = f.limits
	if l.Cache, err = f.cacheSize(); err != nil {
		return l, err
	}
	if !config.IsGiven(cmd, "cache") {
		l.Cache = process.FitCache(l.Cache)
	}
	if f.maxMemory != "" {
		if l.Memory, err = parseMemory("max-memory", f.maxMemory); err != nil {
			return l, err
		}
	}
	return process.Fit(l)
}
