package root

// adviceForCommands lists commands of Ozone that do not exist here, with what to use instead.
func adviceForCommands() map[string]string {
	advice := map[string]string{
		"scm":         `the metadata server has the duties of SCM; start it with "ozone om"`,
		"recon":       `the gateway has a web console at its S3 address; in a terminal use "ozone admin status"`,
		"httpfs":      `use S3, or "ozone fs"`,
		"tenant":      `use users, groups and policies; "ozone s3 user" creates users`,
		"insight":     `every server has /metrics; "ozone admin status" shows what is wrong`,
		"daemonlog":   `start the servers with -log-level debug; "ozone om --help" shows their flags`,
		"envvars":     `"ozone getconf" shows the configuration and its sources`,
		"classpath":   `there is no Java here; "ozone version" shows the build`,
		"checknative": `there is no Java here; "ozone version" shows the build`,
		"repair":      `servers repair themselves; "ozone admin status" shows what they cannot repair, and what to do`,
		"ratis":       `"ozone admin om" manages the group of metadata servers`,
		"dtutil":      `access keys take the place of delegation tokens: "ozone s3 getsecret"`,
		"interactive": `run commands from your shell; "ozone completion" completes them there`,
		"auditparser": `the lines of the audit log are JSON: docs/guides/access.md`,
		"dfs":         `use "ozone fs"`,
		"status":      `use "ozone admin status"`,
		"minio":       `use "ozone server"`,

		"sh snapshot listDiff":         `differences need no jobs: "ozone sh snapshot diff" lists them at once`,
		"sh token":                     `access keys take the place of delegation tokens: "ozone s3 getsecret"`,
		"sh tenant":                    `use users, groups and policies; "ozone s3 user" creates users`,
		"sh prefix":                    `use a policy for the prefix: "ozone mc anonymous set-json"`,
		"sh volume update":             `the owner of a volume is set when it is created: "ozone sh volume create"`,
		"sh bucket set-encryption-key": `use "ozone mc encrypt set"`,
		"sh key rewrite":               `write the key again with the new replication: "ozone sh key put"`,

		"admin pipeline": `clients write to datanodes directly, without pipelines; ` +
			`"ozone admin datanode list" shows the datanodes`,
		"admin cert": `servers share a key and have no certificates to manage; ` +
			`"ozone admin status" warns before the S3 certificate expires`,
		"admin reconfig": `change ozone-site.xml and restart the server; ` +
			`"ozone getconf" shows the configuration`,
		"admin namespace":     `use "ozone fs -du" or "ozone sh volume info"`,
		"admin safemode exit": `safe mode ends when enough datanodes are healthy: "ozone admin safemode wait"`,
		"admin safemode enter": `safe mode only lasts while datanodes are missing: ` +
			`"ozone admin safemode status"`,
		"admin scm deletedBlocksTxn": `deleted blocks need no attention; "ozone admin status" shows problems`,
		"admin container create": `the metadata server creates containers when they are needed; ` +
			`"ozone admin container list" shows them`,
		"admin container reconcile": `replicas are compared and repaired all the time; ` +
			`"ozone admin container report" shows the state`,
		"admin datanode diskbalancer": `each write goes to the emptier disk; ` +
			`"ozone admin datanode usageinfo" shows the use`,
		"admin om prepare":       `upgrades need no preparation; afterwards run "ozone admin om finalize"`,
		"admin om cancelprepare": `upgrades need no preparation; afterwards run "ozone admin om finalize"`,
		"admin om lifecycle":     `lifecycle rules belong to buckets: "ozone mc ilm rule ls"`,
		"admin om snapshot":      `snapshots need no upkeep; "ozone sh snapshot list" shows them`,
		"admin om lease": `a key appears when it is complete, and is never leased; ` +
			`"ozone mc ls" shows the keys`,
		"admin om list-open-files": `unfinished uploads do not hold keys open; "ozone mc ls" shows the keys`,

		"debug chunkinfo":           `use "ozone debug key"`,
		"debug recover":             `a key appears when it is complete; "ozone debug key" shows its blocks`,
		"debug prefix":              `use "ozone debug om"`,
		"debug auditparser":         `the lines of the audit log are JSON; "ozone admin status" shows problems`,
		"debug version":             `use "ozone version"`,
		"debug checknative":         `there is no Java here; "ozone version" shows the build`,
		"debug replicas chunk-info": `use "ozone debug key"`,
		"debug ldb":                 `use "ozone debug om"`,
		"debug datanode":            `use "ozone debug container"`,
		"debug ratis":               `"ozone admin om status" shows the group of metadata servers`,
		"debug log": `servers write their log to standard error; ` +
			`"ozone admin container info" shows a container`,
	}
	for _, what := range []string{"volume", "bucket", "key"} {
		for _, verb := range []string{"addacl", "removeacl", "setacl"} {
			advice["sh "+what+" "+verb] = `access is controlled by policies: ` +
				`"ozone mc anonymous" for everybody, docs/guides/access.md for users`
		}
	}
	return advice
}

// adviceForFlags lists flags of Ozone that do not exist here, with what to use instead.
func adviceForFlags() map[string]string {
	encrypt := `create the bucket without it, then use "ozone mc encrypt set"`
	return map[string]string{
		"bucketkey":       encrypt,
		"k":               encrypt,
		"enforcegdpr":     encrypt,
		"stream":          "keys are always streamed to the datanodes; leave the flag out",
		"table":           "leave the flag out, or use --json",
		"id":              "there is only one service; leave the flag out, or give an address with --om host:port",
		"interactive":     `run commands from your shell; "ozone completion" completes them there`,
		"loglevel":        "--verbose prints the causes of an error",
		"container-state": `"ozone debug key" shows the state of the containers`,
	}
}
