package api

// Unavailable is a feature of MinIO that Mini Ozone does not have, with what to do instead.
type Unavailable struct {
	Commands   string // of mc, separated by commas
	Operations string // of the admin API that they send, each up to its first slash, separated by commas
	Advice     string
}

// UnavailableFeatures lists the features of MinIO that Mini Ozone lacks, with advice on what to use instead. "ozone mc"
// looks up the advice by command, and the gateway by operation of the admin API. Both are comma-separated lists.
func UnavailableFeatures() []Unavailable {
	return []Unavailable{
		{Commands: "replicate", Advice: `use "ozone replicate", or MinIO's own mc`},
		{Commands: "admin replicate,batch", Operations: "site-replication,list-jobs,start-job",
			Advice: `"ozone replicate" replicates buckets, and "ozone s3 import" copies them with users and settings`},
		{Commands: "sql", Advice: `S3 Select is not available; fetch the object with "ozone mc cat"`},
		{Commands: "idp", Operations: "idp-config,idp",
			Advice: `docs/guides/single-sign-on.md shows how users sign in with an identity provider`},
		{Commands: "support",
			Advice: `"ozone admin status" shows what is wrong, and "ozone freon s3kg" measures the speed`},
		{Commands: "od,admin object,admin speedtest", Operations: "speedtest",
			Advice: `"ozone freon s3kg" measures the speed`},
		{Commands: "session", Advice: `"ozone mc mirror" continues an interrupted copy`},
		{Commands: "license", Advice: `use "ozone version"`},
		{Commands: "update,admin update", Operations: "update",
			Advice: `docs/guides/upgrade.md shows how to upgrade; "ozone version" shows the version`},
		{Commands: "share list", Advice: `the URLs are not recorded; "ozone mc share download" prints new ones`},
		{Commands: "ilm tier,admin tier", Operations: "tier,tier-stats",
			Advice: `all objects are on the same disks; "ozone mc ilm rule add" deletes old ones`},
		{Commands: "admin heal", Operations: "heal,background-heal",
			Advice: `objects are repaired without a command; "ozone admin status" shows what cannot be repaired`},
		{Commands: "admin scanner",
			Advice: `objects are verified in the background; "ozone admin status" shows problems`},
		{Commands: "admin config", Operations: "config,get-config-kv,help-config-kv,set-config-kv,del-config-kv",
			Advice: `settings, also the targets of notifications, are arguments and variables of the server: ` +
				`docs/guides/minio.md; "ozone getconf" shows them`},
		{Commands: "admin service", Operations: "service",
			Advice: `restart the process, its container or its systemd unit; "ozone admin status" shows the servers`},
		{Commands: "admin profile", Operations: "profile",
			Advice: `docs/guides/monitoring.md describes the profiles; "ozone admin status" shows what is wrong`},
		{Commands: "admin inspect", Operations: "inspect-data", Advice: `use "ozone debug key"`},
		{Commands: "admin logs,admin console", Operations: "log",
			Advice: `the servers write their logs to standard error`},
		{Commands: "admin decommission", Operations: "pools",
			Advice: `"ozone admin datanode decommission" removes a datanode`},
		{Commands: "admin rebalance", Operations: "rebalance",
			Advice: `"ozone admin containerbalancer start" balances the disks`},
		{Commands: "admin kms", Operations: "kms",
			Advice: `docs/guides/encryption.md shows how keys are configured; "ozone getconf" shows the settings`},
		{Commands: "admin top", Operations: "top",
			Advice: `use "ozone admin status"; docs/guides/monitoring.md has dashboards`},
	}
}
