package exhaustion

import (
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// setting is a document of a bucket or an object.
type setting struct {
	verbs, name string // of its operations
	query       string
	text        string // BUCKET and OWNER stand for the bucket's name and its owner's id
	limit       int    // of the document in bytes
}

func publicPolicy() string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*",` +
		`"Action":["s3:GetObject","s3:PutObject"],"Resource":["arn:aws:s3:::BUCKET/k",` +
		series(500, `"arn:aws:s3:::BUCKET/#/*"`, ",") + `]}]}`
}

func (s *server) publicBucket() string {
	path := s.bucket()
	s.must(put(path+"?policy", strings.ReplaceAll(publicPolicy(), "BUCKET", s.name)))
	return path
}

func corsRules() string {
	rule := xml("CORSRule", xml("AllowedMethod", "GET"), series(14, xml("AllowedOrigin", "http://#"), ""))
	return xml("CORSConfiguration", series(100, rule, ""))
}

func websiteRules() string {
	rule := xml("RoutingRule", xml("Condition/KeyPrefixEquals", "#"+fill(1000)), xml("Redirect/ReplaceKeyWith", fill(1000)))
	return xml("WebsiteConfiguration", xml("IndexDocument/Suffix", "k"), xml("RoutingRules", series(50, rule, "")))
}

func lifecycleRules() string {
	rule := xml("Rule", xml("ID", "#"+fill(240)), xml("Status", "Enabled"), xml("Filter/Prefix", "#"+fill(600)),
		xml("Expiration/Days", "9"))
	return xml("LifecycleConfiguration", series(1000, rule, ""))
}

func notificationRules() string {
	prefix := xml("FilterRule", xml("Name", "prefix"), xml("Value", "#"+fill(1000)))
	suffix := xml("FilterRule", xml("Name", "suffix"), xml("Value", fill(1000)))
	rule := xml("QueueConfiguration", xml("Id", "#"+fill(240)), xml("Queue", "arn:ozone:s3:::log"),
		xml("Event", "s3:ObjectCreated:*"), xml("Filter/S3Key", prefix, suffix))
	return xml("NotificationConfiguration", series(100, rule, ""))
}

func settings() []setting {
	const all, kept, most = "Get Put Delete", "Get Put", request.MaxXML
	grant := xml("Grant", `<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser">`,
		xml("ID", "OWNER"), "</Grantee>", xml("Permission", "FULL_CONTROL"))
	acl := xml("AccessControlPolicy", xml("Owner/ID", "OWNER"), xml("AccessControlList", series(100, grant, "")))
	return []setting{
		{all, "ObjectTagging", "/k?tagging", xml("Tagging/TagSet", tags(10)), most},
		{kept, "ObjectAcl", "/k?acl", acl, most},
		{kept, "ObjectLegalHold", "/k?legal-hold", xml("LegalHold/Status", "ON"), most},
		{kept, "ObjectRetention", "/k?retention",
			xml("Retention", xml("Mode", "GOVERNANCE"), xml("RetainUntilDate", "2099-01-01T00:00:00Z")), most},
		{kept, "BucketAcl", "?acl", acl, most},
		{all, "BucketPolicy", "?policy", publicPolicy(), 20 << 10},
		{all, "PublicAccessBlock", "?publicAccessBlock", xml("PublicAccessBlockConfiguration/BlockPublicAcls", "true"), most},
		{all, "BucketOwnershipControls", "?ownershipControls", xml("OwnershipControls/Rule/ObjectOwnership", "ObjectWriter"), most},
		{all, "BucketEncryption", "?encryption",
			xml("ServerSideEncryptionConfiguration/Rule/ApplyServerSideEncryptionByDefault/SSEAlgorithm", "AES256"), most},
		{all, "BucketCors", "?cors", corsRules(), 64 << 10},
		{kept, "BucketVersioning", "?versioning", xml("VersioningConfiguration/Status", "Enabled"), most},
		{kept, "ObjectLockConfiguration", "?object-lock", xml("ObjectLockConfiguration/ObjectLockEnabled", "Enabled"), most},
		{all, "BucketTagging", "?tagging", xml("Tagging/TagSet", tags(50)), most},
		{all, "BucketLifecycleConfiguration", "?lifecycle", lifecycleRules(), most},
		{all, "BucketWebsite", "?website", websiteRules(), 128 << 10},
		{kept, "BucketNotificationConfiguration", "?notification", notificationRules(), most},
		{kept, "BucketLogging", "?logging", xml("BucketLoggingStatus"), most},
	}
}

func settingAttacks() map[string]attack {
	all := map[string]attack{}
	for _, setting := range settings() {
		for verb := range strings.FieldsSeq(setting.verbs) {
			all[verb+setting.name] = func(s *server) call {
				bucket := s.lockedBucket()
				owner := element(s.must(put(bucket+"/k", "x"), get(bucket+"?acl")), "ID")
				text := strings.NewReplacer("BUCKET", s.name, "OWNER", owner).Replace(setting.text)
				write := put(bucket+setting.query, padded(text, setting.limit)).digested()
				s.must(write)
				if verb == "Put" {
					return write
				}
				return call{method: strings.ToUpper(verb), path: write.path}
			}
		}
	}
	return all
}

// target creates a bucket here and in the other store, and returns the request that connects the two.
func (s *server) target() call {
	bucket := s.bucket()
	versioning := xml("VersioningConfiguration/Status", "Enabled")
	s.must(put(bucket+"?versioning", versioning))
	replica := s3raw.New(s.replica)
	defer replica.HTTP.CloseIdleConnections()
	replica.MustPut(s.t, bucket, nil)
	replica.MustPut(s.t, bucket+"?versioning", []byte(versioning))
	address := `{"URL":"` + s.replica + `","Bucket":"` + s.name + `","AccessKey":"any","Secret":"any-secret"}`
	return post(bucket+"?ozone-targets", padded(address, request.MaxXML))
}

// replicated connects the bucket of this test to a target, and returns the rules.
func (s *server) replicated() string { return s.must(s.target(), get("/"+s.name+"?replication")) }

// ofReplicated returns an attack on a replicated bucket. BUCKET and ARN in the path stand for it and its target.
func ofReplicated(method, path string) attack {
	return func(s *server) call {
		names := strings.NewReplacer("BUCKET", s.name, "ARN", element(s.replicated(), "Bucket"))
		return call{method: method, path: names.Replace(path)}
	}
}

// ofBacklog returns an attack on a bucket with many long keys that its target refuses, because of a quota.
func ofBacklog(method, operation string) attack {
	return func(s *server) call {
		bucket := s.once("backlog", func() string {
			s.replicated()
			replica := s3raw.New(s.replica)
			defer replica.HTTP.CloseIdleConnections()
			replica.MustPut(s.t, "/"+s.name+"?ozone-quota", []byte(`{"QuotaBytes":1}`))
			s.many(3*page, func(i int) call { return put("/"+s.name+longKey(i), "xx") })
			return s.name
		})
		return call{method: method, path: adminPath + operation + "?bucket=" + bucket}
	}
}

func replicationAttacks() map[string]attack {
	return map[string]attack{
		"ChangeBucketTargets":         (*server).target,
		"ListBucketTargets":           ofReplicated("GET", "/BUCKET?ozone-targets"),
		"GetBucketReplication":        ofReplicated("GET", "/BUCKET?replication"),
		"DeleteBucketReplication":     ofReplicated("DELETE", "/BUCKET?replication"),
		"GetBucketReplicationMetrics": ofReplicated("GET", "/BUCKET?replication-metrics"),
		"ResetBucketReplication":      ofReplicated("PUT", "/BUCKET?replication-reset&arn=ARN"),
		"GetBucketResyncStatus":       ofReplicated("GET", "/BUCKET?replication-reset-status&arn=ARN"),
		"admin:list-remote-targets":   ofReplicated("GET", adminPath+"list-remote-targets?bucket=BUCKET"),
		"admin:replication/mrf":       ofBacklog("GET", "replication/mrf"),
		"admin:replication/diff":      ofBacklog("POST", "replication/diff"),
		"PutBucketReplication": func(s *server) call {
			return put("/"+s.name+"?replication", padded(s.replicated(), 256<<10)).digested()
		},
		"admin:set-remote-target": (*server).remoteTarget,
		"admin:remove-remote-target": func(s *server) call {
			arn := strings.Trim(s.must(s.remoteTarget()), `"`)
			return remove(adminPath + "remove-remote-target?bucket=" + s.name + "&arn=" + arn)
		},
	}
}

// remoteTarget is like target, for MinIO's API.
func (s *server) remoteTarget() call {
	s.target()
	return put(adminPath+"set-remote-target?bucket="+s.name, s.encrypted(`{"type":"replication","targetbucket":"NAME",`+
		`"endpoint":"`+strings.TrimPrefix(s.replica, "http://")+`","credentials":{"accessKey":"any","secretKey":"any-secret"}}`))
}
