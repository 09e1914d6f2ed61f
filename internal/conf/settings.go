package conf

// keys is sorted by name. If Ozone has a key, its name, unit and default are the same here, unless Doc
// names another default. Keys that Ozone does not have start with "mini.".
var keys = []Key{
	{Name: "hdds.block.token.expiry.time", Kind: KindDuration, Default: "1h", Min: "5m", Max: "365d", Unstable: true,
		Doc: "Secure mode: lifetime of a block token, at least 5m. Reads and writes that take longer get new tokens. " +
			"(Ozone's default is 1d.)"},
	{Name: "hdds.container.balancer.size.moved.max.per.iteration", Kind: KindSize, Default: "500GB", Min: "1MB",
		Unstable: true,
		Doc:      "Maximum amount of data that the container balancer moves in one iteration."},
	{Name: "hdds.container.balancer.utilization.threshold", Kind: KindFloat, Default: "10", Min: "0.1", Max: "99",
		Doc: "The container balancer moves containers until no datanode's used space, in percent of its used " +
			"and free space, differs from the average by more than this."},
	{Name: "hdds.container.ipc.port", Kind: KindInt, Default: "9859", Min: "0", Max: "65535",
		Doc: "Port of a datanode's data service."},
	{Name: "hdds.container.scrub.data.scan.interval", Kind: KindDuration, Default: "7d",
		Doc: "How often a datanode begins to read and verify every stored byte."},
	{Name: "hdds.container.scrub.enabled", Kind: KindBool, Default: "true",
		Doc: "Datanodes read and verify what they store in the background."},
	{Name: "hdds.container.scrub.volume.bytes.per.second", Kind: KindSize, Default: "5MB", Min: "0", Unstable: true,
		Doc: "Bytes per second that a datanode verifies on each disk. " +
			"It is faster if hdds.container.scrub.data.scan.interval requires it."},
	{Name: "hdds.datanode.dir", Kind: KindList, Default: "",
		Doc: "Directories of a datanode's containers, one per disk. Required by datanode."},
	{Name: "hdds.datanode.disk.check.io.failures.tolerated", Kind: KindInt, Default: "1", Min: "0", Max: "1000",
		Unstable: true,
		Doc: "How many of the last hdds.datanode.disk.check.io.test.count checks of a disk may fail before the " +
			"datanode stops using the disk."},
	{Name: "hdds.datanode.disk.check.io.test.count", Kind: KindInt, Default: "3", Min: "1", Max: "1000", Unstable: true,
		Doc: "How many of the last checks of a disk count."},
	{Name: "hdds.datanode.disk.check.timeout", Kind: KindDuration, Default: "1m", Min: "1s", Max: "1d", Unstable: true,
		Doc: "If a busy disk makes no progress for this long, the datanode stops using the disk."},
	{Name: "hdds.datanode.failed.data.volumes.tolerated", Kind: KindInt, Default: "-1", Min: "-1", Max: "1000",
		Doc: "How many disks of a datanode may fail before it shuts down; -1: it runs as long as one disk works."},
	{Name: "hdds.datanode.hostname", Kind: KindString, Default: "",
		Doc: "Host name by which others reach this datanode. " +
			"If it is empty, they use its IP address; see hdds.datanode.use.datanode.hostname."},
	{Name: "hdds.datanode.http-address", Kind: KindAddress, Default: "0.0.0.0:9882",
		Doc: "Address of a datanode's health, metrics and configuration pages."},
	{Name: "hdds.datanode.periodic.disk.check.interval.minutes", Kind: KindInt, Default: "1", Min: "1", Max: "525600",
		Unstable: true,
		Doc: "Minutes between checks of a datanode's disks. " +
			"After a failed check or read, the next check follows within seconds."},
	{Name: "hdds.datanode.use.datanode.hostname", Kind: KindBool, Default: "false",
		Doc: "If hdds.datanode.hostname is empty, " +
			"others reach this datanode by the name of its host instead of its IP address."},
	{Name: "hdds.datanode.volume.min.free.space", Kind: KindSize, Default: "1GB", Min: "0",
		Doc: "Free space on each disk that blocks may not use. A small disk keeps less."},
	{Name: "hdds.heartbeat.interval", Kind: KindDuration, Default: "3s", Min: "10ms", Max: "1h", Unstable: true,
		Doc: "How often a datanode sends a heartbeat to the metadata server."},
	{Name: "hdds.profiler.endpoint.enabled", Kind: KindBool, Default: "false",
		Doc: "Serve /debug/pprof on the web address of each server."},
	{Name: "hdds.scm.replication.maintenance.replica.minimum", Kind: KindInt, Default: "2", Min: "0", Max: "3",
		Doc: "How many replicas of each container must be on other datanodes before a datanode enters maintenance."},
	{Name: "hdds.scm.replication.thread.interval", Kind: KindDuration, Default: "10s", Unstable: true,
		Doc: "How often the metadata server checks the replicas of all containers."},
	{Name: "hdds.secret.key.expiry.duration", Kind: KindDuration, Default: "9d", Unstable: true,
		Doc: "Secure mode: lifetime of a key that signs block tokens."},
	{Name: "hdds.secret.key.rotate.duration", Kind: KindDuration, Default: "1d", Unstable: true,
		Doc: "Secure mode: how often the metadata server creates a new key that signs block tokens."},
	{Name: "mini.backup.address", Kind: KindAddress, Default: "0.0.0.0:9860",
		Doc: "Address at which a gateway serves the backup to the other servers, only while the store is restored " +
			"or has lost data."},
	{Name: "mini.backup.exclude", Kind: KindList, Default: "", Env: "OZONE_BACKUP_EXCLUDE",
		Doc: "Buckets whose objects the backup leaves out, by their names in S3 or as /volume/bucket. " +
			"They are empty after a restore."},
	{Name: "mini.backup.from", Kind: KindString, Default: "", Env: "OZONE_BACKUP_FROM", Secret: true,
		Doc: "The backup from which a restored store reads its objects, if that is not mini.backup.to."},
	{Name: "mini.backup.interval", Kind: KindDuration, Default: "1m", Min: "1s",
		Doc: "How often the backup gets a new restore point, if the store has changed."},
	{Name: "mini.backup.keep", Kind: KindDuration, Default: "30d", Min: "1m", Max: "3650d",
		Doc: "How long restore points are kept. Object lock protects their files for twice as long. " +
			"If it is not set, an existing backup keeps a longer value that it was last written with."},
	{Name: "mini.backup.password", Kind: KindString, Default: "", Env: "OZONE_BACKUP_PASSWORD", Secret: true,
		IsPassword: true,
		Doc:        "The password of the backup. Nothing can be restored without it."},
	{Name: "mini.backup.to", Kind: KindString, Default: "", Env: "OZONE_BACKUP_TO", Secret: true,
		Doc: "Where gateways keep a backup of the whole store: https://KEY:SECRET@HOST/BUCKET/PREFIX, or a folder."},
	{Name: "mini.datanode.compact.interval", Kind: KindDuration, Default: "1m", Unstable: true,
		Doc: "How often a datanode looks for closed containers to rewrite, unless space is short."},
	{Name: "mini.datanode.compact.min.dead", Kind: KindSize, Default: "16MB", Min: "0", Unstable: true,
		Doc: "A closed container is rewritten only if it has at least this many dead bytes."},
	{Name: "mini.datanode.copy.bytes.per.second", Kind: KindSize, Default: "0", Min: "0",
		Doc: "Maximum number of bytes per second that a datanode copies for repairs and compaction; 0: no limit. " +
			"In any case, client requests to a disk have priority over this work."},
	{Name: "mini.datanode.dir.slots", Kind: KindBool, Default: "false",
		Doc: "Use the first free subdirectory slot-N of hdds.datanode.dir, " +
			"so that several datanodes in containers can share a volume."},
	{Name: "mini.datanode.om.backup.interval", Kind: KindDuration, Default: "1m", Min: "0s",
		Doc: "How often datanodes copy the metadata when it has changed, so that it survives the loss of every " +
			"metadata server; 0s turns it off."},
	{Name: "mini.datanode.quarantine", Kind: KindDuration, Default: "7d",
		Doc: "How long a datanode keeps blocks that the metadata server doesn't know before it removes them."},
	{Name: "mini.datanode.rack", Kind: KindString, Default: "",
		Doc: "The rack or zone of this datanode, such as /rack1. Copies are in at least two racks, " +
			"and on different machines, if possible. If it is empty, net.topology.table.file.name counts."},
	{Name: "mini.disk.capacity", Kind: KindSize, Default: "0", Min: "0", Env: "OZONE_DISK_CAPACITY",
		Doc: "How much the store's folder on each disk may hold, for a quota or a virtual disk whose limit the file " +
			"system does not show. 0: the whole disk."},
	{Name: "mini.log.level", Kind: KindString, Default: "info",
		OneOf: []string{"trace", "debug", "info", "warn", "error"},
		Doc:   "Lowest level of the messages that are logged: trace, debug, info, warn or error."},
	{Name: "mini.machine.name", Kind: KindString, Default: "",
		Doc: "The machine on which this server runs, if its host name does not say so, as in a container. " +
			"Servers with the same name count as failing together."},
	{Name: "mini.memory", Kind: KindSize, Default: "0", Min: "0",
		Doc: "Memory that a server may use. When it is used up, requests wait. 0 means three quarters of the " +
			"limit of the server's container or cgroup, or else half of the machine's memory."},
	{Name: "mini.metrics.public", Kind: KindBool, Default: "false",
		Doc: "Secure mode: serve /metrics on the web address of each server without a token. " +
			"Metrics contain the names of buckets."},
	{Name: "mini.om.bucket.public.acls", Kind: KindBool, Default: "false",
		Doc: "Secure mode: public ACLs take effect in new buckets, which otherwise get IgnorePublicAcls."},
	{Name: "mini.om.check.interval", Kind: KindDuration, Default: "7d", Min: "0", Unstable: true,
		Doc: "How often the whole store is checked, as by \"ozone admin check\". 0 means only on request."},
	{Name: "mini.om.clock.max.offset", Kind: KindDuration, Default: "5s", Min: "1s", Unstable: true,
		Doc: "If the clock of a metadata server differs by more than this from most clocks of the other metadata " +
			"servers and the datanodes, it leaves leadership to others and deletes nothing by date."},
	{Name: "mini.om.container.check.interval", Kind: KindDuration, Default: "7d", Unstable: true,
		Doc: "How often the metadata server's block list is compared with every replica of a closed container."},
	{Name: "mini.om.container.open.max", Kind: KindDuration, Default: "7d", Unstable: true,
		Doc: "A container that has blocks is closed when it has been open for this long, " +
			"so that the space of unfinished writes can be freed."},
	{Name: "mini.om.datanode.forget.after", Kind: KindDuration, Default: "7d", Unstable: true,
		Doc: "The metadata server forgets a datanode that has been dead for this long and has no containers. " +
			"It may come back as a new one."},
	{Name: "mini.om.encoding.after", Kind: KindDuration, Default: "1m", Min: "0s", Unstable: true,
		Doc: "How long a container must have been closed before it is converted to another scheme."},
	{Name: "mini.om.encoding.default", Kind: KindString, Default: "none",
		Doc: "Erasure coding of all buckets with three replicas that have no scheme of their own, including their " +
			"existing data: none, auto, or a scheme such as rs-4-2-1024k. Must be the same on every metadata server."},
	{Name: "mini.om.encoding.min.size", Kind: KindSize, Default: "16MB", Min: "0", Unstable: true,
		Doc: "A container with fewer bytes keeps its replicas, and its stripes are not widened."},
	{Name: "mini.om.lock.release", Kind: KindBool, Default: "true",
		Doc: "The admin key can release what an access key has locked during the last day, also in COMPLIANCE mode. " +
			"Set it to false on every metadata server if regulations demand that a lock is final at once."},
	{Name: "mini.om.marker.period", Kind: KindDuration, Default: "30s", Unstable: true,
		Doc: "How often the metadata server makes a checkpoint of its database if there are changes. " +
			"After a restart, it replays only later changes."},
	{Name: "mini.om.mass.change.ignore", Kind: KindList,
		Doc: "Buckets, such as cache or /vol1/bucket1, for which there is no warning when much of the bucket is " +
			"deleted or overwritten. Should be the same on every metadata server."},
	{Name: "mini.om.min.free.space", Kind: KindSize, Default: "512MB", Min: "0",
		Doc: "Free space that the metadata server keeps on the disk of its metadata. A small disk keeps less. " +
			"With less, the metadata server refuses requests that add metadata, including soft deletes, with " +
			"507. On a disk that the metadata server shares with a datanode, keep it at most half of " +
			"hdds.datanode.volume.min.free.space, and set it for the datanode too."},
	{Name: "mini.om.notification.backlog", Kind: KindInt, Default: "1000000", Min: "1", Max: "1000000000",
		Doc: "Maximum number of events that wait for one target. " +
			"If there are more, the metadata server drops the oldest ones and logs an error."},
	{Name: "mini.om.notification.targets", Kind: KindList, Default: "", Secret: true,
		Doc: "Targets of bucket notifications: id=webhook:URL, id=file:/PATH, id=sqs:QUEUE_URL, or id= and the " +
			"URL of a NATS, Kafka, AMQP or MQTT server (docs/guides/notifications.md). Their ARN is " +
			"arn:ozone:s3:::id, or that of the SQS queue. Must be the same on every metadata server."},
	{Name: "mini.om.recovery.adopt", Kind: KindBool, Default: "false",
		Doc: "Datanodes follow this metadata server after a recovery or restore without \"ozone admin om adopt\". A " +
			"store in one process sets this. In a cluster it lets any restored copy of the metadata take over when " +
			"it is started."},
	{Name: "mini.om.replication.settle", Kind: KindDuration, Default: "10s", Min: "0s", Unstable: true,
		Doc: "How long a replica must look wrong in the reports before it is repaired, because reports can be late."},
	{Name: "mini.om.table.memtable.size", Kind: KindSize, Default: "0", Min: "0", Max: "1GB", Unstable: true,
		Doc: "Only for tests: the size of a memtable of the metadata database. 0 derives it from mini.memory."},
	{Name: "mini.om.undo.window", Kind: KindDuration, Default: "24h", Min: "0s", Max: "366d",
		Doc: "How long deleted and overwritten objects can be brought back, " +
			"in buckets without a window of their own; 0s turns it off. Their space is freed after this time, " +
			"that of short-lived ones earlier if the disks become full. Should be the same on every metadata server. " +
			"Removing the setting does not shorten the window."},
	{Name: "mini.published.ip", Kind: KindString, Default: "",
		Doc: "In a container: the IP address of the host on which the ports are published. " +
			"With a loopback address, open mode needs no `ozone.security.enabled=false`."},
	{Name: "mini.s3g.access.log", Kind: KindBool, Default: "false", Env: "OZONE_LOG_REQUESTS",
		Doc: "Log every S3 request at level info; otherwise only failed ones, up to 100 in ten seconds."},
	{Name: "mini.s3g.audit.file", Kind: KindString, Default: "",
		Doc: "Secure mode: file to which the audit log of all requests is appended, instead of the ordinary log."},
	{Name: "mini.s3g.audit.webhook.token", Kind: KindString, Default: "", Secret: true,
		IsPassword: true,
		Doc: "Authorization header of the requests to mini.s3g.audit.webhook.url. A single word is a " +
			"bearer token."},
	{Name: "mini.s3g.audit.webhook.url", Kind: KindString, Default: "", Secret: true,
		Doc: "Secure mode: URL to which the audit log of all requests is posted, instead of the ordinary log."},
	{Name: "mini.s3g.bucket.delete.uploads", Kind: KindBool, Default: "true",
		Doc: "Allow the deletion of a bucket that contains only unfinished multipart uploads, and abort them, " +
			"as AWS does. Otherwise the deletion fails with BucketNotEmpty, as in Ozone."},
	{Name: "mini.s3g.bucket.logging.interval", Kind: KindDuration, Default: "5m", Min: "10ms", Unstable: true,
		Doc: "How long a gateway collects the requests to a bucket with an access log before it stores them in the " +
			"target bucket."},
	{Name: "mini.s3g.connections.max", Kind: KindInt, Default: "20000", Min: "1", Max: "10000000", Unstable: true,
		Doc: "Maximum number of S3 connections to one gateway. One more replaces an idle or unauthenticated " +
			"connection, or gets SlowDown if there is none."},
	{Name: "mini.s3g.console.address", Kind: KindString, Default: "",
		Doc: "Separate address of the web console, which also answers S3 requests; empty: the address of S3."},
	{Name: "mini.s3g.console.command.prefix", Kind: KindString, Default: "",
		Doc: "What the console puts before the commands in its advice, such as docker-compose exec om."},
	{Name: "mini.s3g.console.enabled", Kind: KindBool, Default: "true",
		Doc: "Serve the web console. Without it, web pages in buckets are not restricted to a sandbox in secure mode."},
	{Name: "mini.s3g.cors.origins", Kind: KindList, Default: "",
		HasWords: true,
		Doc: "Origins whose web pages may use buckets without CORS rules, separated by commas; * allows all. " +
			"By default there are none, as on AWS, but ozone server in secure mode allows all, as MinIO does."},
	{Name: "mini.s3g.default.buckets", Kind: KindString, Default: "", Env: "MINIO_DEFAULT_BUCKETS",
		Doc: "Buckets that a gateway creates at its start if they are missing, such as a,b:download. " +
			"The word after a colon says what anonymous users may do: download, upload or public."},
	{Name: "mini.s3g.drain.timeout", Kind: KindDuration, Default: "60s", Min: "1ms", Max: "1d",
		Doc: "How long a stopping gateway waits for the S3 requests in progress. The grace period of systemd, " +
			"Docker or Kubernetes should be 30 seconds longer. A store in one process defaults to 5s."},
	{Name: "mini.s3g.http2.enabled", Kind: KindBool, Default: "true",
		Doc: "Speak HTTP/2 over TLS with clients that do not offer HTTP/1.1."},
	{Name: "mini.s3g.kms.static", Kind: KindBool, Default: "false",
		Doc: "Without a Vault, serve aws:kms with the cluster keys of SSE-S3, as MinIO does with its static key. " +
			"Requests name a key by its id."},
	{Name: "mini.s3g.kms.vault.address", Kind: KindString, Default: "",
		Doc: "URL of the HashiCorp Vault whose transit engine encrypts the keys of aws:kms objects. " +
			"If it is empty, aws:kms requests need mini.s3g.kms.static, or fail with 501."},
	{Name: "mini.s3g.kms.vault.key", Kind: KindString, Default: "",
		Doc: "Transit key for aws:kms requests that do not name a key."},
	{Name: "mini.s3g.kms.vault.key.prefix", Kind: KindString, Default: "",
		Doc: "Prefix that is added to the key ids in requests, " +
			"so that clients can only use keys that are meant for S3."},
	{Name: "mini.s3g.kms.vault.mount", Kind: KindString, Default: "transit",
		Doc: "Where Vault's transit engine is mounted."},
	{Name: "mini.s3g.kms.vault.token.file", Kind: KindString, Default: "",
		Doc: "File with the token for Vault, read for every call."},
	{Name: "mini.s3g.metrics.public", Kind: KindBool, Default: "false",
		Doc: "Secure mode: serve the metrics at the S3 port without a token."},
	{Name: "mini.s3g.object.ownership.default", Kind: KindString, Default: "ObjectWriter",
		OneOf: []string{"BucketOwnerEnforced", "BucketOwnerPreferred", "ObjectWriter"},
		Doc: "Object ownership of new S3 buckets, unless the request sets it: " +
			"BucketOwnerEnforced (no ACLs), BucketOwnerPreferred or ObjectWriter."},
	{Name: "mini.s3g.openid.claim.name", Kind: KindString, Default: "policy",
		Doc: "Single sign-on: the claim of identity tokens that names the policies of a user."},
	{Name: "mini.s3g.openid.client.id", Kind: KindString, Default: "",
		Doc: "Single sign-on: the client id of the store at the identity provider."},
	{Name: "mini.s3g.openid.client.secret", Kind: KindString, Default: "", Secret: true,
		Env:        "OZONE_OPENID_CLIENT_SECRET",
		IsPassword: true,
		Doc:        "Single sign-on: the client secret. Changing it ends all sessions of single sign-on."},
	{Name: "mini.s3g.openid.config.url", Kind: KindString, Default: "",
		Doc: "Single sign-on: the provider's URL that ends with /.well-known/openid-configuration; empty: off."},
	{Name: "mini.s3g.openid.display.name", Kind: KindString, Default: "",
		Doc: "Single sign-on: the name of the provider on the console's sign-in page."},
	{Name: "mini.s3g.openid.redirect.uri", Kind: KindString, Default: "",
		Doc: "Single sign-on: https://HOST/oauth_callback; empty: at the host that the browser uses."},
	{Name: "mini.s3g.openid.role.policy", Kind: KindList, Default: "",
		Doc: "Single sign-on: policies for all users of the provider, instead of those in a claim."},
	{Name: "mini.s3g.openid.scopes", Kind: KindList, Default: "",
		Doc: "Single sign-on: the scopes to request; empty: openid, profile, email and groups, if offered."},
	{Name: "mini.s3g.proxies.headers", Kind: KindString, Default: "X-Forwarded",
		OneOf: []string{"X-Forwarded", "Forwarded"},
		Doc: "Headers in which trusted proxies describe the client: X-Forwarded (-For, -Proto, -Host, -Port) " +
			"or Forwarded (RFC 7239). The proxies must set or remove them all."},
	{Name: "mini.s3g.proxies.trusted", Kind: KindList, Default: "",
		Doc: "IP addresses and CIDR ranges of the proxies in front of the S3 gateway, separated by commas. " +
			"Forwarding headers from all others are ignored."},
	{Name: "mini.s3g.public.url", Kind: KindString, Default: "",
		Doc: "URL of S3 in the links and examples of the web console, such as https://s3.example.com; " +
			"empty: the address of the console."},
	{Name: "mini.s3g.region", Kind: KindString, Default: "us-east-1",
		Doc: "Region that buckets report, unless the request that created them named one."},
	{Name: "mini.s3g.root.access.key", Kind: KindString, Default: "", Env: "OZONE_ROOT_ACCESS_KEY",
		Doc: "Secure mode: access key of the administrator, who may do everything with S3; empty: none. " +
			"Must be the same on every gateway."},
	{Name: "mini.s3g.root.secret.key", Kind: KindString, Default: "", Env: "OZONE_ROOT_SECRET_KEY", Secret: true,
		IsPassword: true,
		Doc:        "Secure mode: secret key of the administrator."},
	{Name: "mini.s3g.seed.dir", Kind: KindString, Default: "",
		Doc: "Folder whose files, as BUCKET/KEY, become objects before a gateway serves requests. " +
			"Each file is seeded once, and replaces nothing."},
	{Name: "mini.s3g.sigv2.enabled", Kind: KindBool, Default: "true",
		Doc: "Accept requests and presigned URLs signed with AWS Signature Version 2."},
	{Name: "mini.s3g.sse.c.over.http", Kind: KindBool, Default: "true",
		Doc: "Accept customers' encryption keys (SSE-C) on connections without TLS too. AWS refuses them there."},
	{Name: "mini.s3g.stall.timeout", Kind: KindDuration, Default: "60s", Min: "1s", Max: "1d", Unstable: true,
		Doc: "The connection of an S3 client is closed if it transfers nothing for this long, or less than 1 KiB/s. " +
			"A download over HTTP/1 gets three times as long."},
	{Name: "mini.s3g.storage.classes", Kind: KindList, Default: "STANDARD_IA=auto,GLACIER_IR=auto",
		Doc: "Schemes of erasure coding for objects of these storage classes, whatever their bucket has: " +
			"none, auto, or one such as rs-4-2-1024k."},
	{Name: "mini.s3g.tls.cert.file", Kind: KindString, Default: "",
		Doc: "Certificate (PEM) for S3 over TLS, followed by those of its issuers; empty: no TLS. " +
			"It can be replaced without a restart. For several host names, separate several files by commas."},
	{Name: "mini.s3g.tls.key.file", Kind: KindString, Default: "",
		Doc: "Private key (PEM) of the certificate in mini.s3g.tls.cert.file, or one for each."},
	{Name: "mini.stop.timeout", Kind: KindDuration, Default: "20s", Min: "1ms", Max: "1d",
		Doc: "How long a server may take to shut down. After that, it exits anyway. A server with an S3 gateway " +
			"gets mini.s3g.drain.timeout in addition, and a datanode 35 seconds."},
	{Name: "mini.tls.authorities.dir", Kind: KindString, Default: "",
		Doc: "Folder with certificates (PEM) of authorities to trust besides the system's, for all outgoing " +
			"connections."},
	{Name: "mini.web.hosts", Kind: KindList, Default: "",
		HasWords: true,
		Doc: "Host names and domains under which browsers may use the servers in open mode, separated by commas. " +
			"IP addresses, localhost and names that no website can have are always allowed, " +
			"and ozone.s3g.domain.name for S3 (docs/reference/security.md)."},
	{Name: "net.topology.table.file.name", Kind: KindString, Default: "",
		Doc: "File of the metadata server with a host name or IP address and a rack on each line, such as 10.0.0.7 " +
			"/rack1, for datanodes without mini.datanode.rack. Every metadata server needs it. Changes apply " +
			"within seconds."},
	{Name: "ozone.admin.key.file", Kind: KindString, Default: "", Env: "OZONE_ADMIN_KEY_FILE",
		Doc: "Secure mode: file with the key by which servers and administrators authenticate each other and " +
			"encrypt their connections. If it is empty, the metadata server creates admin.key in its metadata " +
			"directory at the first start in secure mode."},
	{Name: "ozone.block.deleting.service.interval", Kind: KindDuration, Default: "1m", Unstable: true,
		Doc: "How often the metadata server sends the blocks of deleted keys to datanodes. " +
			"With a backlog, or while space is short, it does so every second."},
	{Name: "ozone.domain.socket.path", Kind: KindString, Default: "",
		Doc: "Turns on short-circuit reads, on Linux: s3g gets large objects from the page cache of a datanode on " +
			"its machine through this Unix socket, to which each datanode adds its id. Both must run as the same " +
			"user, and no other user may be able to write to the folder. At most 70 bytes."},
	{Name: "ozone.lifecycle.debug.day", Kind: KindDuration, Default: "0s", Min: "0s", Unstable: true,
		Doc: "For tests: length of a day in lifecycle rules, such as 2s. " +
			"Then expiry is not rounded to midnight, and the rules are applied at least four times in such a day."},
	{Name: "ozone.lifecycle.service.enabled", Kind: KindBool, Default: "true",
		Doc: "Carry out the lifecycle rules of buckets."},
	{Name: "ozone.lifecycle.service.interval", Kind: KindDuration, Default: "24h", Unstable: true,
		Doc: "How often the metadata server applies the lifecycle rules. A new leader applies them at once."},
	{Name: "ozone.metadata.dirs", Kind: KindString, Default: "",
		Doc: "Directory for metadata for which no more specific key is set. " +
			"Required by the metadata server unless ozone.om.db.dirs is set."},
	{Name: "ozone.om.address", Kind: KindAddress, Default: "0.0.0.0:9862", Suffixes: 2,
		Doc: "Address on which the metadata server serves RPC, and to which clients connect; clients take 0.0.0.0 " +
			"for localhost. With several metadata servers: ozone.om.address.SERVICE.NODE."},
	{Name: "ozone.om.block.deleting.grace", Kind: KindDuration, Default: "5m", Min: "0s", Unstable: true,
		Doc: "How long the blocks of a deleted key are kept; at most 3s while space is short. " +
			"Readers extend this time while they need the blocks, to a day at most."},
	{Name: "ozone.om.db.dirs", Kind: KindString, Default: "",
		Doc: "Directory of the metadata database and log; empty: the subdirectory om of ozone.metadata.dirs."},
	{Name: "ozone.om.http-address", Kind: KindAddress, Default: "0.0.0.0:9874", Suffixes: 2,
		Doc: "Address of the metadata server's web, health and metrics pages. With several metadata servers: " +
			"ozone.om.http-address.SERVICE.NODE."},
	{Name: "ozone.om.internal.service.id", Kind: KindString, Default: "",
		Doc: "Name of this cluster in ozone.om.service.ids. Needed only if that lists several."},
	{Name: "ozone.om.node.id", Kind: KindString, Default: "om1",
		Doc: "Name of this metadata server, one of those in ozone.om.nodes.SERVICE. It must never change."},
	{Name: "ozone.om.nodes", Kind: KindList, Default: "", Suffixes: 1,
		Doc: "Names of the metadata servers of a service, such as om1,om2,om3. Set it as ozone.om.nodes.SERVICE."},
	{Name: "ozone.om.open.key.expire.threshold", Kind: KindDuration, Default: "24h", Unstable: true,
		Doc: "Data that belongs to no object counts as abandoned this long after its container was closed. " +
			"A PUT or part that is still being written then fails."},
	{Name: "ozone.om.open.mpu.cleanup.service.interval", Kind: KindDuration, Default: "24h", Unstable: true,
		Doc: "How often the metadata server looks for abandoned multipart uploads."},
	{Name: "ozone.om.open.mpu.expire.threshold", Kind: KindDuration, Default: "30d",
		Doc: "Age at which a multipart upload counts as abandoned."},
	{Name: "ozone.om.ratis.log.purge.gap", Kind: KindInt, Default: "4096", Min: "0", Max: "1000000000", Unstable: true,
		Doc: "How many entries of the raft log are kept at least. Large stores and metadata servers that catch up " +
			"get more."},
	{Name: "ozone.om.ratis.port", Kind: KindInt, Default: "9872", Min: "0", Max: "65535",
		Aliases: []string{"ozone.om.ratis-port"}, Suffixes: 2,
		Doc: "Port of the raft traffic between metadata servers. If they differ: ozone.om.ratis.port.SERVICE.NODE."},
	{Name: "ozone.om.ratis.segment.size", Kind: KindSize, Default: "32MB", Min: "64KB", Max: "1GB", Unstable: true,
		Doc: "Size of a file of the raft log."},
	{Name: "ozone.om.ratis.snapshot.auto.trigger.threshold", Kind: KindInt, Default: "20000", Unstable: true,
		Min: "1", Max: "1000000000",
		Doc: "The metadata server also makes a checkpoint of its database after this many log entries (see " +
			"mini.om.marker.period)."},
	{Name: "ozone.om.s3.secret.key", Kind: KindString, Default: "", Env: "OZONE_OM_S3_SECRET_KEY", Secret: true,
		Doc: "Secure mode: the key that encrypts S3 secrets, 64 hex digits, instead of ozone.om.s3.secret.key.file."},
	{Name: "ozone.om.s3.secret.key.file", Kind: KindString, Default: "", Env: "OZONE_OM_S3_SECRET_KEY_FILE",
		Doc: "Secure mode: file with the key that encrypts S3 secrets, the same for every metadata server. If it is " +
			"empty, the metadata server creates secret.key in its metadata directory at the first start in secure " +
			"mode."},
	{Name: "ozone.om.s3.secret.key.lost", Kind: KindList, Default: "",
		Doc: "Secure mode: names of lost keys of S3 secrets, as the metadata server shows them when it refuses to " +
			"start without the key. Users with such secrets need new ones."},
	{Name: "ozone.om.service.ids", Kind: KindList, Default: "",
		Doc: "Name of the service that several metadata servers form; empty: one metadata server, at " +
			"ozone.om.address."},
	{Name: "ozone.replication.min", Kind: KindInt, Default: "0", Min: "0", Max: "3",
		Doc: "How many replicas must store a write before it succeeds; 0: a majority."},
	{Name: "ozone.s3g.bucket.recreate.conflict", Kind: KindBool, Default: "false",
		Doc: "Answer 409 BucketAlreadyOwnedByYou when a bucket is created again by its owner, instead of 200."},
	{Name: "ozone.s3g.domain.name", Kind: KindList, Default: "",
		HasWords: true,
		Doc: "Domains for virtual-host style requests, whose host name is BUCKET.DOMAIN. " +
			"On your own machine, use localhost,s3g.localhost."},
	{Name: "ozone.s3g.http-address", Kind: KindAddress, Default: "0.0.0.0:9878",
		Doc: "Address of the S3 gateway."},
	{Name: "ozone.s3g.https-address", Kind: KindAddress, Default: "0.0.0.0:9879",
		Doc: "Address of the S3 gateway over TLS, if mini.s3g.tls.cert.file is set."},
	{Name: "ozone.s3g.sse.key.file", Kind: KindString, Default: "",
		Doc: "File with the cluster keys of SSE-S3, the same for every gateway. " +
			"Each line is id:base64, the current key first. Without keys, requests for SSE-S3 fail with 501."},
	{Name: "ozone.s3g.sse.keys", Kind: KindString, Default: "", Env: "OZONE_SSE_KEYS", Secret: true,
		Doc: "The cluster keys of SSE-S3 themselves, separated by spaces or commas, " +
			"instead of ozone.s3g.sse.key.file."},
	{Name: "ozone.s3g.webadmin.http-address", Kind: KindAddress, Default: "0.0.0.0:19878",
		Doc: "Address of the gateway's health, metrics and configuration pages."},
	{Name: "ozone.scm.block.size", Kind: KindSize, Default: "256MB", Min: "1MB", Max: "2GB", Unstable: true,
		Doc: "Largest block of an object."},
	{Name: "ozone.scm.container.size", Kind: KindSize, Default: "5GB", Min: "1MB", Max: "1TB", Unstable: true,
		Doc: "Size of a container. On a small disk, containers are smaller."},
	{Name: "ozone.scm.dead.node.interval", Kind: KindDuration, Default: "2m",
		Doc: "A datanode that sends no heartbeat for this long is dead: its replicas no longer count."},
	{Name: "ozone.scm.stale.node.interval", Kind: KindDuration, Default: "15s",
		Doc: "A datanode that sends no heartbeat for this long is stale: it gets no new blocks."},
	{Name: "ozone.security.enabled", Kind: KindBool, Default: "false",
		Doc: "Turn on secure mode. Without it the store is in open mode: every access key works and has full access. " +
			"A server that other machines can reach, or a store that has run in secure mode, starts in open mode " +
			"only if you set `false` yourself."},
	{Name: "ozone.server.default.replication", Kind: KindInt, Default: "3", OneOf: []string{"1", "3"},
		Aliases: []string{"ozone.replication"}, Env: "OZONE_DEFAULT_REPLICATION",
		Doc: "Number of copies of each block in a new bucket: 1 or 3."},
}
