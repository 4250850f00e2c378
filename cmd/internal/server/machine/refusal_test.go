package machine

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/cluster/livecluster"
	"github.com/ashlar/ashlar/protocol"
)

func TestARefusedRecoveryNamesNoFlagOfAServer(t *testing.T) {
	text := explainRefusedRecovery(livecluster.Refuse(protocol.ID{1}, "host2:7420")).Error()
	if strings.Contains(text, "--") || !strings.Contains(text, "host2:7420; `ashlar doctor`") {
		t.Error(text)
	}
}
