package machine

import (
	"context"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func TestAnInvalidNewLoginDoesNotEndTheServer(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := openTwoDisks(t, protocol.ID{1}).openClientWithNewLogin(ctx)
	if !isPassing(err) || !strings.Contains(err.Error(), "set the clock") {
		t.Errorf("the error is %v", err)
	}
}
