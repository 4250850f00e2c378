package s3

import (
	"testing"
)

// TestEveryOperationHasAnAction: without one, the metaservers could not decide an operation as a whole.
func TestEveryOperationHasAnAction(t *testing.T) {
	for at, op := range operationAt {
		if op.action == 0 {
			t.Errorf("%s has no action; add it to otherActions", op.name)
		} else if op.action.IsOnObject() != (at.level == object) && op.name != "DeleteObjects" {
			t.Errorf("%s is about %s, and its action %s is not", op.name, withArticle[at.level], op.action)
		}
	}
}
