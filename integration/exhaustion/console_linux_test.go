package exhaustion

import (
	"fmt"
	"net/http"
	"regexp"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

func consoleAttacks() map[string]attack {
	actions := "&actions=" + series(60, "s3:#"+fill(400), "%20") + "%20" + series(64, "s3:#"+fill(59), "%20")
	return map[string]attack{
		"GetClusterStatus":     withBuckets(get("/?ozone-status")),
		"DescribeBuckets":      withBuckets(get("/?ozone-buckets" + actions)),
		"ListOwnRights":        always(get("/?ozone-rights&bucket=other" + actions)),
		"ExplainAccess":        always(get("/?ozone-explain&user=other&action=s3:GetObject&resource=other" + longKey(0))),
		"ListSignInPages":      always(get("/?ozone-signin").anonymous()),
		"GetBucketUsage":       ofFullBucket("ozone-quota"),
		"GetReplicationConfig": ofFullBucket("ozone-replication"),
		"GetBucketHistory":     ofFullBucket("ozone-history"),
		"ListAccidents":        ofFullBucket("ozone-accidents"),
		"RedeemSignIn":         (*server).redeemSignIn,

		// This store has only one disk. See also TestFloodOfDiskRemovals.
		"ChangeDisks": always(post("/?ozone-disks&remove=/"+fill(20_000), "").refused(http.StatusBadRequest)),

		"ListOwnShares": withBuckets(get("/?ozone-shares")),
		"ListShares":    func(s *server) call { return get(s.publicBucket() + "?ozone-shares") },
		"PutShare": func(s *server) call {
			c := put(s.bucket()+"?ozone-shares&user=other&access=write&prefix="+fill(1000), "")
			c.keys = s.newAdministrator() // as for other changes of settings, which have a daily limit
			return c
		},
		"DeleteShare": func(s *server) call {
			return remove(s.publicBucket() + "?ozone-shares&user=other&prefix=a").refused(http.StatusBadRequest)
		},

		"GetPublicAccess":  func(s *server) call { return get(s.publicBucket() + "?ozone-public&propose=Read") },
		"SetBucketQuota":   func(s *server) call { return document(s.bucket()+"?ozone-quota", `{"QuotaBytes":1}`) },
		"SetBucketHistory": func(s *server) call { return document(s.bucket()+"?ozone-history", `{"WindowSeconds":2592000}`) },
		"CreateSnapshot":   func(s *server) call { return put(s.fullBucket()+"?ozone-snapshot=new", "") },
		"UndoChanges":      func(s *server) call { return post(s.fullBucket()+"?ozone-undo=empty&exact&dry-run", "") },
		"DownloadArchive": func(s *server) call {
			return post(s.fullBucket()+"?ozone-zip", series(10, "prefix=", "&"))
		},
		"SetReplicationConfig": func(s *server) call {
			path := s.bucket() + "?ozone-replication"
			return document(path, s.must(get(path)))
		},
		"DeleteSnapshot": func(s *server) call {
			path := s.fullBucket() + "?ozone-snapshot=old"
			s.must(put(path, ""))
			return remove(path)
		},
		"UndeleteBucket": func(s *server) call {
			s.deleteBuckets(1)
			id := regexp.MustCompile(`"ID":"(\d+)","Name":"` + s.name).FindStringSubmatch(s.must(get("/?ozone-deleted")))[1]
			return post("/"+s.name+"0?ozone-undelete="+id, "")
		},
		"ListDeletedBuckets": func(s *server) call {
			s.deleteBuckets(page)
			return get("/?ozone-deleted")
		},
	}
}

// deleteBuckets leaves n deleted buckets that have a history.
func (s *server) deleteBuckets(n int) {
	for _, step := range []call{put("", ""), put("/k", "x"), remove("/k"), remove("")} {
		s.many(n, func(i int) call {
			return call{method: step.method, path: fmt.Sprint("/", s.name, i, step.path), body: step.body}
		})
	}
}

// taggedResource returns the path of a bucket's tags in S3 Control.
func (s *server) taggedResource() string {
	s.must(document(s.bucket()+"?tagging", xml("Tagging/TagSet", tags(50))))
	return request.ControlTags + "arn%3Aaws%3As3%3A%3A%3A" + s.name
}

func endpointAttacks() map[string]attack {
	return map[string]attack{
		"ListTagsForResource": func(s *server) call { return get(s.taggedResource()) },
		"UntagResource": func(s *server) call {
			return remove(s.taggedResource() + "?" + series(50, "tagKeys=#"+fill(120), "&"))
		},
		"TagResource": func(s *server) call {
			return post(s.taggedResource(), padded(xml("TagResourceRequest/Tags", tags(50)), request.MaxXML))
		},
		"CORSPreflight": func(s *server) call {
			bucket := s.bucket()
			s.must(put(bucket+"?cors", corsRules()).digested())
			return call{method: "OPTIONS", path: bucket + longKey(0)}.anonymous().
				with("Origin", "http://14", "Access-Control-Request-Method", "GET")
		},
		"GetWebsite": func(s *server) call {
			bucket := s.publicBucket()
			s.must(put(bucket+"?website", websiteRules()), put(bucket+"/k", fill(largeSize)))
			return get("/").with("Host", s.name+".s3-website.localhost").anonymous()
		},
		"GetMetrics": func(s *server) call {
			claims := jwt.MapClaims{"iss": "prometheus", "sub": harness.RootUser, "exp": time.Now().Add(time.Hour).Unix()}
			token, err := jwt.NewWithClaims(jwt.SigningMethodHS512, claims).SignedString([]byte(harness.RootPassword))
			s.check(err)
			return withBuckets(get("/minio/v2/metrics/cluster").with("Authorization", "Bearer "+token).anonymous())(s)
		},
	}
}
