package api

// Unavailable is a feature of MinIO that Mini Ozone does not have, with what to do instead.
type Unavailable struct {
	Commands   string // of mc, separated by commas
	Operations string // of the admin API that they send, each up to its first slash, separated by commas
	Advice     string
}

// UnavailableFeatures returns the advice that both the gateway and our mc give.
func UnavailableFeatures() []Unavailable {
	return []Unavailable{
		{"replicate", "", `use "ozone replicate", or MinIO's own mc`},
		{"admin replicate,batch", "site-replication,list-jobs,start-job",
			`"ozone replicate" replicates buckets, and "ozone s3 import" copies them with users and settings`},
		{"sql", "", `S3 Select is not available; fetch the object with "ozone mc cat"`},
		{"idp", "idp-config,idp", `docs/guides/single-sign-on.md shows how users sign in with an identity provider`},
		{"support", "", `"ozone admin status" shows what is wrong, and "ozone freon s3kg" measures the speed`},
		{"od,admin object,admin speedtest", "speedtest", `"ozone freon s3kg" measures the speed`},
		{"session", "", `"ozone mc mirror" continues an interrupted copy`},
		{"license", "", `use "ozone version"`},
		{"update,admin update", "update",
			`docs/guides/upgrade.md shows how to upgrade; "ozone version" shows the version`},
		{"share list", "", `the URLs are not recorded; "ozone mc share download" prints new ones`},
		{"ilm tier,admin tier", "tier,tier-stats",
			`all objects are on the same disks; "ozone mc ilm rule add" deletes old ones`},
		{"admin heal", "heal,background-heal",
			`objects are repaired without a command; "ozone admin status" shows what cannot be repaired`},
		{"admin scanner", "", `objects are verified in the background; "ozone admin status" shows problems`},
		{"admin config", "config,get-config-kv,help-config-kv,set-config-kv,del-config-kv",
			`settings, also the targets of notifications, are arguments and variables of the server: ` +
				`docs/reference/minio.md; "ozone getconf" shows them`},
		{"admin service", "service",
			`restart the process, its container or its systemd unit; "ozone admin status" shows the servers`},
		{"admin profile", "profile",
			`docs/guides/monitoring.md describes the profiles; "ozone admin status" shows what is wrong`},
		{"admin inspect", "inspect-data", `use "ozone debug key"`},
		{"admin logs,admin console", "log", `the servers write their logs to standard error`},
		{"admin decommission", "pools", `"ozone admin datanode decommission" removes a datanode`},
		{"admin rebalance", "rebalance", `"ozone admin containerbalancer start" balances the disks`},
		{"admin kms", "kms",
			`docs/guides/encryption.md shows how keys are configured; "ozone getconf" shows the settings`},
		{"admin top", "top", `use "ozone admin status"; docs/guides/monitoring.md has dashboards`},
	}
}
