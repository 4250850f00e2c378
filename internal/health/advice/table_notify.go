package advice

// NotifyFailed is the finding about a receiver of --notify or --notify-command.
var NotifyFailed = define(Kind{
	code: "notify-failed", severity: warning, topic: topicServer, page: "operate/monitor.md",
	cause:  "This machine could not deliver its last notification.",
	remedy: "Repair the receiver or its setting, and run `ashlar notify test`.",
})
