package bucketsetting

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

func parseCompression(input string) (client.Compression, error) {
	for _, c := range []client.Compression{client.CompressionOff, client.CompressionFast, client.CompressionBetter} {
		if strings.EqualFold(input, c.String()) {
			return c, nil
		}
	}
	return 0, fmt.Errorf("off, fast or better, not %s", protocol.Quote(input))
}
