//go:build scenarios

package browser

import "testing"

// TestSlips reopens dialogs, works at a phone's width, and downloads names that browsers would decode.
// Without a locale, Chromium saves only ASCII names.
func TestSlips(t *testing.T) { runScript(t, "slips.mjs", "LANG=C.UTF-8", "PICTURES="+*pictures) }

// TestShareBehindAProxy shares objects through a proxy that terminates TLS, and waits for links to expire.
func TestShareBehindAProxy(t *testing.T) { runScript(t, "share.mjs", "PICTURES="+*pictures) }
