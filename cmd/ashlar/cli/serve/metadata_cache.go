package serve

import (
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

func bindMetadataCache(flags *pflag.FlagSet, text *string) {
	flags.StringVar(text, "metadata-cache", "", "`size` of each metaserver's database cache (default: up to 64MiB)")
}

// parseMetadataCache returns the size in bytes, or 0 for the default.
func parseMetadataCache(input string) (int64, error) {
	if input == "" {
		return 0, nil
	}
	size, err := parseMemory("metadata-cache", input)
	if err == nil && size < server.MinMetadataCache {
		return 0, protocol.Errorf(protocol.InvalidArgument, "--metadata-cache must be at least %s, not %s", text.Size(server.MinMetadataCache), protocol.Quote(input))
	}
	return size, err
}
