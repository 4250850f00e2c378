//go:build scenarios

package browser

import "testing"

// TestWebsite deploys a site that MkDocs has built, reads it in Chromium, and rolls it back.
func TestWebsite(t *testing.T) { runScript(t, "website.mjs") }
