package s3g_test

import (
	"net/url"
	"slices"
	"strings"
)

// pairScenes returns the scenes of TestEveryPair. A new operation belongs in each scene whose state it reads or writes.
func pairScenes() []scene {
	versioned := objectScene("versioned", setVersioning("Enabled"))
	// A versioned bucket refuses every append.
	versioned.samples = slices.DeleteFunc(versioned.samples, func(s sample) bool { return s.name == "append" })
	return append(iamScenes(),
		objectScene("plain"),
		versioned,
		objectScene("encrypted", setEncryption()),
		uploadScene("plain uploads"),
		uploadScene("versioned uploads", setVersioning("Enabled")),
		uploadScene("encrypted uploads", setEncryption()),
		lifecycleScene("plain lifecycle"),
		lifecycleScene("versioned lifecycle", setVersioning("Enabled")),
		lockScene(), accessScene(), settingScene(), historyScene(), deletedBucketScene(), targetScene(), importScene(),
	)
}

// differsHarmlessly reports whether a request may end as in neither order if the other request interrupts it.
func differsHarmlessly(interrupted, other string) bool {
	return slices.Contains([][2]string{
		// The removal is refused, because a new rule uses the target. The new rules have replaced all that it had changed.
		{"remove-target", "rules"},
	}, [2]string{interrupted, other})
}

// restrictedUser creates the user app, who may do everything, except with objects that a scanner has marked.
// app may also attach and detach all policies but writeonly.
func restrictedUser() []sample {
	const policy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"},
		{"Effect":"Allow","Action":["iam:AttachUserPolicy","iam:DetachUserPolicy"],"Resource":"*",
		"Condition":{"StringNotLike":{"iam:PolicyARN":"*writeonly"}}},
		{"Effect":"Deny","Action":["s3:GetObject","s3:PutObjectTagging","s3:DeleteObjectTagging","s3:PutObjectAcl"],
		"Resource":"*","Condition":{"StringEquals":{"s3:ExistingObjectTag/scan":"infected"}}}]}`
	return []sample{
		{do: "PUT " + adminAPI + "add-user?accessKey=app", body: `{"secretKey":"` + pairPassword + `"}`, encrypted: true},
		{do: "POST /?Action=PutUserPolicy&UserName=app&PolicyName=p&PolicyDocument=" + url.QueryEscape(policy)},
	}
}

// nested returns text within XML elements, such as "Outer/Inner".
func nested(elements, text string) string {
	for _, name := range slices.Backward(strings.Split(elements, "/")) {
		text = "<" + name + ">" + text + "</" + name + ">"
	}
	return text
}

func taggingOf(key, value string) string {
	return nested("Tagging/TagSet/Tag", nested("Key", key)+nested("Value", value))
}

func setVersioning(status string) sample {
	return sample{name: "versioning-" + status, do: "PUT /$b?versioning",
		body: nested("VersioningConfiguration/Status", status)}
}

func setEncryption() sample {
	return sample{name: "encryption", do: "PUT /$b?encryption", short: true,
		body: nested("ServerSideEncryptionConfiguration/Rule/ApplyServerSideEncryptionByDefault/SSEAlgorithm", "AES256")}
}

// uploadByForm uploads k with a form. The bucket must let everybody write.
func uploadByForm() sample {
	const field = "--X\r\nContent-Disposition: form-data; name="
	return sample{name: "form", do: "POST /$b", user: anonymousUser,
		header: []string{"Content-Type", "multipart/form-data; boundary=X"},
		body: field + "key\r\n\r\nk\r\n" + field + "acl\r\n\r\nbucket-owner-full-control\r\n" +
			field + "file; filename=f\r\n\r\nfo$n\r\n--X--\r\n"}
}

func createOpenBucket() sample {
	return sample{do: "PUT /$b", header: []string{"X-Amz-Acl", "public-read-write"}}
}

func objectScene(name string, settings ...sample) scene {
	ifMatch := []string{"If-Match", "$etag"}
	source := []string{"X-Amz-Copy-Source", "$b/k"}
	return scene{
		name: name,
		setup: slices.Concat([]sample{createOpenBucket()}, settings, []sample{
			{do: "PUT /$b/k", body: "old", header: []string{"X-Amz-Tagging", "t=0"}, defines: "$etag", pattern: `"(\w+)"`},
		}),
		samples: []sample{
			{name: "put", do: "PUT /$b/k", body: "pu$n", short: true},
			{name: "put-if-match", do: "PUT /$b/k", body: "if$n", header: ifMatch, user: "app"},
			{name: "put-if-absent", do: "PUT /$b/j", body: "ab$n", header: []string{"If-None-Match", "*"}},
			uploadByForm(),
			{name: "append", do: "PUT /$b/k", body: "+$n", header: []string{"X-Amz-Write-Offset-Bytes", "3"}},
			{name: "delete", do: "DELETE /$b/k"},
			{name: "delete-if-match", do: "DELETE /$b/k", header: ifMatch, user: "app"},
			{name: "delete-many", do: "POST /$b?delete", user: "app",
				body: nested("Delete", nested("Object", "<Key>k</Key><ETag>$etag</ETag>"))},
			{name: "mark-infected", do: "PUT /$b/k?tagging", body: taggingOf("scan", "infected"), short: true},
			{name: "tag", do: "PUT /$b/k?tagging", body: taggingOf("t", "$n"), user: "app", short: true},
			{name: "untag", do: "DELETE /$b/k?tagging", user: "app"},
			{name: "acl", do: "PUT /$b/k?acl", header: []string{"X-Amz-Acl", "public-read"}, user: "app"},
			{name: "copy", do: "PUT /$b/j", header: source, user: "app"},
			{name: "copy-onto-itself", do: "PUT /$b/k", short: true,
				header: append(source, "X-Amz-Metadata-Directive", "REPLACE", "X-Amz-Meta-M", "$n")},
			{name: "encrypt-by-copy", do: "PUT /$b/k", header: append(source, "X-Amz-Server-Side-Encryption", "AES256")},
			{name: "rename", do: "PUT /$b/j?renameObject", header: []string{"X-Amz-Rename-Source", "k"}, user: "app"},
			setEncryption(),
			{name: "no-encryption", do: "DELETE /$b?encryption"},
			setVersioning("Enabled"),
			setVersioning("Suspended"),
		},
		observe: []string{"/$b?versions", "/$b/k", "/$b/k?acl", "/$b/j", "/$b/j?acl"},
	}
}

func uploadScene(name string, settings ...sample) scene {
	const upload = "/$b/k?uploadId=$upload"
	parts := nested("CompleteMultipartUpload/Part", "<PartNumber>1</PartNumber><ETag>$part</ETag>")
	return scene{
		name: name,
		setup: slices.Concat([]sample{{do: "PUT /$b"}}, settings, []sample{
			{do: "PUT /$b/k", body: "old", defines: "$etag", pattern: `"(\w+)"`},
			{do: "POST /$b/k?uploads", defines: "$upload", pattern: `<UploadId>(.*?)<`},
			{do: "PUT " + upload + "&partNumber=1", body: "part", defines: "$part", pattern: `"(\w+)"`},
		}),
		samples: []sample{
			{name: "begin", do: "POST /$b/k?uploads"},
			{name: "part", do: "PUT " + upload + "&partNumber=1", body: "again$n", short: true},
			{name: "copy-part", do: "PUT " + upload + "&partNumber=1", header: []string{"X-Amz-Copy-Source", "$b/k"}},
			{name: "complete", do: "POST " + upload, body: parts, short: true},
			{name: "complete-if-match", do: "POST " + upload, body: parts, header: []string{"If-Match", "$etag"}},
			{name: "abort", do: "DELETE " + upload},
			{name: "put", do: "PUT /$b/k", body: "p$n"},
			{name: "delete", do: "DELETE /$b/k"},
			{name: "tag", do: "PUT /$b/k?tagging", body: taggingOf("t", "$n")},
			setEncryption(),
			setVersioning("Suspended"),
		},
		observe: []string{"/$b?versions", "/$b?uploads", "/$b/k", upload},
	}
}

func lifecycleScene(name string, settings ...sample) scene {
	expire := func(state string) string {
		return nested("LifecycleConfiguration/Rule", "<Status>Enabled</Status>"+nested("Expiration/Days", "1")+
			nested("Filter/Tag", "<Key>state</Key>"+nested("Value", state)))
	}
	return scene{
		name: name, hasLifecycle: true,
		setup: slices.Concat([]sample{{do: "PUT /$b"}}, settings, []sample{
			{do: "PUT /$b/k", header: []string{"X-Amz-Tagging", "state=temporary"}},
			{do: "PUT /$b?lifecycle", body: expire("temporary")},
		}),
		samples: []sample{
			{name: "lifecycle", do: lifecycleRound, short: true},
			{name: "tag", do: "PUT /$b/k?tagging", body: taggingOf("state", "keep"), short: true},
			{name: "untag", do: "DELETE /$b/k?tagging"},
			{name: "put", do: "PUT /$b/k", short: true},
			{name: "delete", do: "DELETE /$b/k"},
			{name: "other-rules", do: "PUT /$b?lifecycle", body: expire("other")},
			{name: "no-rules", do: "DELETE /$b?lifecycle"},
			setVersioning("Suspended"),
		},
		observe: []string{"/$b?versions", "/$b/k", "/$b?lifecycle"},
		cleanup: []sample{{do: "DELETE /$b?lifecycle"}},
	}
}

func lockScene() scene {
	const version = "/$b/k?versionId=$version"
	retain := func(mode string) string {
		return nested("Retention", nested("Mode", mode)+nested("RetainUntilDate", "209$n-01-01T00:00:00Z"))
	}
	return scene{
		name: "locks",
		setup: []sample{
			{do: "PUT /$b", header: []string{"X-Amz-Bucket-Object-Lock-Enabled", "true"}},
			{do: "PUT /$b/k", defines: "$version", pattern: `(?i)version-id:\[(.*?)\]`},
		},
		samples: []sample{
			{name: "governance", do: "PUT /$b/k?retention", body: retain("GOVERNANCE"), short: true},
			{name: "compliance", do: "PUT " + version + "&retention", body: retain("COMPLIANCE")},
			{name: "hold", do: "PUT /$b/k?legal-hold", body: nested("LegalHold/Status", "ON")},
			{name: "default-retention", do: "PUT /$b?object-lock", body: nested("ObjectLockConfiguration",
				nested("ObjectLockEnabled", "Enabled")+nested("Rule/DefaultRetention", "<Mode>GOVERNANCE</Mode><Days>$n</Days>"))},
			{name: "put", do: "PUT /$b/k", body: "pu$n"},
			{name: "restore-version", do: "PUT /$b/k", header: []string{"X-Amz-Copy-Source", version,
				"X-Amz-Metadata-Directive", "REPLACE"}},
			{name: "delete", do: "DELETE /$b/k"},
			{name: "delete-version", do: "DELETE " + version, short: true},
			{name: "bypass", do: "DELETE " + version, header: []string{"X-Amz-Bypass-Governance-Retention", "true"}},
		},
		observe: []string{"/$b?versions", "/$b?object-lock", "/$b/k", version, version + "&retention"},
	}
}

func accessScene() scene {
	public := []string{"X-Amz-Acl", "public-read"}
	policy := func(effect, action string) string {
		return `{"Version":"2012-10-17","Statement":[{"Effect":"` + effect + `","Principal":"*","Action":"` + action +
			`","Resource":"arn:aws:s3:::$b/*"}]}`
	}
	return scene{
		name:  "access",
		setup: []sample{createOpenBucket()},
		samples: []sample{
			{name: "block-public", do: "PUT /$b?publicAccessBlock", short: true, body: nested(
				"PublicAccessBlockConfiguration", nested("BlockPublicAcls", "true")+nested("BlockPublicPolicy", "true"))},
			{name: "unblock-public", do: "DELETE /$b?publicAccessBlock"},
			{name: "public-policy", do: "PUT /$b?policy", body: policy("Allow", "s3:GetObject"), short: true},
			{name: "deny-uploads", do: "PUT /$b?policy", body: policy("Deny", "s3:PutObject")},
			{name: "no-policy", do: "DELETE /$b?policy"},
			{name: "share", do: "PUT /$b?ozone-shares&user=app&access=write&prefix=folder$n"},
			{name: "unshare", do: "DELETE /$b?ozone-shares&user=app&prefix=folder1"},
			{name: "public-acl", do: "PUT /$b?acl", header: public},
			{name: "ownership", do: "PUT /$b?ownershipControls",
				body: nested("OwnershipControls/Rule/ObjectOwnership", "BucketOwnerPreferred")},
			{name: "no-ownership", do: "DELETE /$b?ownershipControls"},
			{name: "create-bucket", do: "PUT /$b"},
			{name: "delete-bucket", do: "DELETE /$b"},
			{name: "put-public", do: "PUT /$b/k", body: "pu$n", header: public, user: "app"},
			uploadByForm(),
		},
		observe: []string{"/$b?acl", "/$b?policy", "/$b?publicAccessBlock", "/$b?ownershipControls", "/$b/k", "/$b/k?acl"},
	}
}

func settingScene() scene {
	const resource = "/v20180820/tags/arn:aws:s3:::$b"
	return scene{
		name:  "settings",
		setup: []sample{{do: "PUT /$b"}, {do: "PUT /$b?tagging", body: taggingOf("old", "0")}},
		samples: []sample{
			{name: "tag-resource", do: "POST " + resource, short: true,
				body: nested("TagResourceRequest/Tags/Tag", "<Key>t$n</Key><Value>1</Value>")},
			{name: "untag-resource", do: "DELETE " + resource + "?tagKeys=old", short: true},
			{name: "tags", do: "PUT /$b?tagging", body: taggingOf("all", "$n"), short: true},
			{name: "no-tags", do: "DELETE /$b?tagging"},
			{name: "cors", do: "PUT /$b?cors",
				body: nested("CORSConfiguration/CORSRule", nested("AllowedMethod", "GET")+nested("AllowedOrigin", "o$n"))},
			{name: "no-cors", do: "DELETE /$b?cors"},
			{name: "website", do: "PUT /$b?website", body: nested("WebsiteConfiguration/IndexDocument/Suffix", "i$n")},
			{name: "no-website", do: "DELETE /$b?website"},
			{name: "notification", do: "PUT /$b?notification", body: "<NotificationConfiguration/>"},
			{name: "logging", do: "PUT /$b?logging", body: "<BucketLoggingStatus/>"},
			{name: "quota", do: "PUT /$b?ozone-quota", body: `{"QuotaBytes":$n,"QuotaObjects":$n}`},
			{name: "admin-quota", do: "PUT " + adminAPI + "set-bucket-quota?bucket=$b", body: `{"quota":$n0}`},
			{name: "scheme", do: "PUT /$b?ozone-replication", body: `{"Scheme":"auto"}`},
			{name: "public-acl", do: "PUT /$b?acl", header: []string{"X-Amz-Acl", "public-read"}},
			{name: "no-acls", do: "PUT /$b?ownershipControls",
				body: nested("OwnershipControls/Rule/ObjectOwnership", "BucketOwnerEnforced")},
			{name: "put", do: "PUT /$b/k", body: "pu$n"},
			{name: "delete-bucket", do: "DELETE /$b"},
		},
		observe: []string{"/$b?tagging", "/$b?cors", "/$b?website", "/$b?ozone-quota", "/$b?ozone-replication", "/$b?acl"},
	}
}

// importScene is small, because an import makes dozens of calls.
func importScene() scene {
	return scene{
		name:  "import of a bucket",
		setup: []sample{{do: "PUT /$b"}},
		samples: []sample{
			{name: "import-bucket", do: "PUT " + adminAPI + "import-bucket-metadata?overwrite=true",
				zippedAs: "$b/tagging.xml", body: taggingOf("imported", "$n")},
			{name: "tags", do: "PUT /$b?tagging", body: taggingOf("all", "$n")},
		},
		observe: []string{"/$b?tagging"},
		cleanup: []sample{{do: "DELETE /$b"}},
	}
}

func historyScene() scene {
	return scene{
		name: "history",
		setup: []sample{
			{do: "PUT /$b"}, {do: "PUT /$b/k", body: "first"}, {do: "PUT /$b?ozone-snapshot=old"},
			{do: "PUT /$b/k", body: "second"},
		},
		samples: []sample{
			{name: "long-window", do: "PUT /$b?ozone-history", body: `{"WindowSeconds":$n900000,"Daily":1}`, short: true},
			{name: "long-schedule", do: "PUT /$b?ozone-history", body: `{"WindowSeconds":900000,"Daily":$n0}`, short: true},
			{name: "snapshot", do: "PUT /$b?ozone-snapshot=new"},
			{name: "delete-snapshot", do: "DELETE /$b?ozone-snapshot=old"},
			{name: "undo", do: "POST /$b?ozone-undo=old"},
			{name: "put", do: "PUT /$b/k", body: "pu$n"},
			{name: "tag", do: "PUT /$b/k?tagging", body: taggingOf("t", "$n")},
			{name: "delete", do: "DELETE /$b/k"},
		},
		observe: []string{"/$b?ozone-history", "/$b/k", "/$b/.snapshot/old/k", "/$b/.snapshot/new/k"},
	}
}

func deletedBucketScene() scene {
	return scene{
		name: "deleted bucket",
		setup: []sample{
			{do: "PUT /$b"}, {do: "PUT /$b?ozone-history", body: `{"WindowSeconds":900000}`},
			{do: "PUT /$b?tagging", body: taggingOf("old", "0")}, {do: "PUT /$b/k"}, {do: "DELETE /$b/k"}, {do: "DELETE /$b"},
			{do: "GET /?ozone-deleted", defines: "$id", pattern: `"ID":"(\d+)"[^}]*"$b"`},
		},
		samples: []sample{
			{name: "undelete", do: "POST /$b?ozone-undelete=$id", short: true},
			{name: "create-bucket", do: "PUT /$b", short: true},
			{name: "delete-bucket", do: "DELETE /$b"},
			{name: "put", do: "PUT /$b/k", body: "pu$n"},
		},
		observe: []string{"/$b?tagging", "/$b/k"},
	}
}

func targetScene() scene {
	register := sample{name: "register", do: "PUT " + adminAPI + "set-remote-target?bucket=$b", encrypted: true,
		body: `{"type":"replication","endpoint":"$remote","targetbucket":"target$n",
			"credentials":{"accessKey":"any","secretKey":"any"}}`, defines: "$arn", pattern: `"(arn:.*?)"`}
	return scene{
		name: "targets", hasTargets: true,
		setup: []sample{{do: "PUT /$b"}, register},
		samples: []sample{
			register,
			{name: "unregister", do: "DELETE " + adminAPI + "remove-remote-target?bucket=$b&arn=$arn"},
			{name: "add-target", do: "POST /$b?ozone-targets", short: true,
				body: `{"URL":"http://$remote","Bucket":"target$n","AccessKey":"any","Secret":"any"}`},
			{name: "remove-target", do: "POST /$b?ozone-targets", body: `{"Remove":"$arn"}`},
			{name: "rules", do: "PUT /$b?replication", body: nested("ReplicationConfiguration/Rule",
				"<Status>Enabled</Status><Prefix>$n</Prefix>"+nested("Destination/Bucket", "$arn"))},
			{name: "no-rules", do: "DELETE /$b?replication"},
			{name: "resync", do: "PUT /$b?replication-reset&arn=$arn"},
		},
		observe: []string{"/$b?replication", adminAPI + "list-remote-targets?bucket=$b"},
		cleanup: []sample{{do: "DELETE /$b?replication"}, {do: "DELETE /$b"}},
		synonyms: []string{
			"InvalidArgument", "InvalidRequest", // om and the gateway refuse a missing target with 400, but different codes
			`target2"`, `target1"`, // two new targets may be listed in another order than their rules
		},
	}
}

func iamScenes() []scene {
	const (
		put    = "PUT " + adminAPI
		post   = "POST " + adminAPI
		remove = "DELETE " + adminAPI
		users  = "iam-assets/users.json"
	)
	password := sample{name: "password", do: put + "add-user?accessKey=$b-user", body: `{"secretKey":"password$n"}`,
		encrypted: true}
	policy := sample{name: "policy", do: put + "add-canned-policy?name=$b", body: `{"Version":"2012-10-17",
		"Statement":[{"Effect":"Allow","Action":["s3:GetObject"],"Resource":["arn:aws:s3:::bucket$n/*"]}]}`}
	addKey := func(name string) sample {
		return sample{name: "add-key", do: put + "add-service-account", encrypted: true,
			body: `{"targetUser":"$b-user","accessKey":"` + name + `","secretKey":"password$n","name":"n$n"}`}
	}
	group := func(name, fields string) sample {
		return sample{name: name, do: put + "update-group-members", body: "{" + fields + "}"}
	}
	createUser := sample{do: "POST /?Action=CreateUser&UserName=$b-user"}
	removeUser := sample{name: "remove-user", do: remove + "remove-user?accessKey=$b-user"}
	removePolicy := sample{name: "remove-policy", do: remove + "remove-canned-policy?name=$b", short: true}
	removeGroup := group("remove-group", `"group":"$b","isRemove":true`)
	addUser := sample{name: "add-user", do: put + "add-user?accessKey=$b-new", body: password.body, encrypted: true}
	removeNewUser := sample{name: "remove-new-user", do: remove + "remove-user?accessKey=$b-new"}
	export := []string{adminAPI + "export-iam"}
	return []scene{{
		name:  "users",
		setup: []sample{password, addKey("$b-key")},
		samples: []sample{
			password, removeUser,
			{name: "disable-user", do: put + "set-user-status?accessKey=$b-user&status=disabled"},
			addKey("$b-new"),
			{name: "update-key", do: post + "update-service-account?accessKey=$b-key", encrypted: true,
				body: `{"newSecretKey":"changed-$n","newName":"n$n"}`},
			{name: "remove-key", do: remove + "delete-service-account?accessKey=$b-key"},
			{name: "import-over", do: put + "import-iam-v2?overwrite=true", zippedAs: users,
				body: `{"$b-user":{"secretKey":"imported$n","status":"disabled"}}`},
		},
		observe: export,
		cleanup: []sample{removeUser},
	}, {
		name: "new user",
		samples: []sample{
			addUser, removeNewUser,
			{name: "import-new", do: put + "import-iam", zippedAs: users,
				body: `{"$b-new":{"secretKey":"imported$n","status":"enabled"}}`},
		},
		observe: export,
		cleanup: []sample{removeNewUser},
	}, {
		name:  "groups",
		setup: []sample{createUser, group("", `"group":"$b"`)},
		samples: []sample{
			removeUser,
			group("join", `"group":"$b","members":["$b-user"]`),
			group("join-new", `"group":"$b-new","members":["$b-user"]`),
			group("leave", `"group":"$b","members":["$b-user"],"isRemove":true`),
			removeGroup,
			{name: "disable-group", do: put + "set-group-status?group=$b&status=disabled"},
			{name: "iam-join", do: "POST /?Action=AddUserToGroup&UserName=$b-user&GroupName=$b"},
		},
		observe: export,
		cleanup: []sample{removeUser, removeGroup, group("", `"group":"$b-new","isRemove":true`)},
	}, {
		name:  "policies",
		setup: []sample{createUser, policy},
		samples: []sample{
			removeUser, policy, removePolicy,
			{name: "set-policies", do: put + "set-user-or-group-policy?userOrGroup=$b-user&policyName=readonly,$b"},
			{name: "attach", do: post + "idp/builtin/policy/attach", body: `{"user":"$b-user","policies":["$b"]}`,
				encrypted: true, short: true},
			{name: "detach", do: post + "idp/builtin/policy/detach", body: `{"user":"$b-user","policies":["$b"]}`,
				encrypted: true},
		},
		observe: export,
		cleanup: []sample{removeUser, removePolicy},
	}, {
		name:  "restricted administrator",
		setup: []sample{createUser},
		samples: []sample{
			{name: "replace", user: "app", do: put + "set-user-or-group-policy?userOrGroup=$b-user&policyName=readonly"},
			{name: "attach", do: post + "idp/builtin/policy/attach", encrypted: true,
				body: `{"user":"$b-user","policies":["writeonly"]}`},
		},
		observe: export,
		cleanup: []sample{removeUser},
	}}
}
