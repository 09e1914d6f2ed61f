package buckets

import (
	"encoding/base64"
	"math"
	"net/http"
	"strconv"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// maxBuckets is the largest page of ListBuckets.
const maxBuckets = 10000

// ListBuckets handles GET of the service: the buckets of the caller. In open mode, and for the
// administrator and the users of IAM, these are all buckets of S3. Without max-buckets the
// response is not paged.
func (s *Service) ListBuckets(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	limit, err := maxBucketsParam(r)
	if err != nil {
		return err
	}
	after, err := decodeBucketToken(r.Query.Get("continuation-token"))
	if err != nil {
		return err
	}
	doc := &s3xml.ListAllMyBucketsResult{Owner: s.access.Owners(r)(r.CallerName()), Prefix: r.Query.Get("prefix")}
	region := r.Query.Get("bucket-region")
	for more := true; more; {
		var page []client.Bucket
		page, more, err = s.access.ListBuckets(r, on, doc.Prefix, after)
		if err != nil {
			return err
		}
		for _, b := range page {
			if len(doc.Buckets) == limit { // the response is full, and b shows that there is more
				doc.ContinuationToken = base64.RawURLEncoding.EncodeToString([]byte(after))
				return request.WriteXML(w, doc)
			}
			after = b.Name
			if region == "" || region == s.access.RegionOf(b) {
				doc.Buckets = append(doc.Buckets, s3xml.Bucket{Name: b.Name, CreationDate: b.Created,
					BucketRegion: s.access.RegionOf(b)})
			}
		}
	}
	return request.WriteXML(w, doc)
}

func maxBucketsParam(r *request.Request) (int, error) {
	v := r.Query.Get("max-buckets")
	if v == "" {
		return math.MaxInt, nil
	}
	n, err := strconv.Atoi(v)
	inRange := n >= 1 && n <= maxBuckets
	if err != nil || !inRange {
		return 0, s3err.Argument("max-buckets", v, "Argument max-buckets must be an integer between 1 and 10000")
	}
	return n, nil
}

// decodeBucketToken returns the name of the bucket after which a listing continues, "" for the first page.
func decodeBucketToken(token string) (string, error) {
	if token == "" {
		return "", nil
	}
	b, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || !request.PlausibleBucket(string(b)) {
		return "", s3err.Argument("continuation-token", token, "The continuation token provided is incorrect")
	}
	return string(b), nil
}
