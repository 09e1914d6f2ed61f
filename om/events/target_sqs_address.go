package events

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/storeurl"
)

// queue is the address of a queue of Amazon SQS or of an emulator.
type queue struct {
	url      string // without keys and options
	endpoint string // where requests go
	name     string
	region   string
	arn      string // only on AWS; an emulator's URL does not tell it
	keys     storeurl.URL
	tls      *tls.Config
}

var (
	// queuePath matches [PREFIX/]ACCOUNT/QUEUE.
	queuePath = regexp.MustCompile(`^((?:[\w.-]+/)*)([\w-]+)/([\w-]{1,80})$`)
	// regionInHost matches the hosts of AWS, also those of VPC endpoints, and of LocalStack.
	regionInHost = regexp.MustCompile(`(?:^|\.)sqs(?:-fips)?\.([a-z]+(?:-[a-z]+)+-\d+)\.`)
	hostOfAWS    = regexp.MustCompile(`\.(amazonaws\.com(\.cn)?|api\.aws)(:\d+)?$`)
)

// parseQueue parses http[s]://[KEY:SECRET[:TOKEN]@]HOST/ACCOUNT/QUEUE[?region=REGION]. Its errors do not quote the
// address, any part of which may be a misplaced secret.
func parseQueue(address string, trusted *x509.CertPool) (*queue, error) {
	const want = "write the queue's URL as in sqs:http://HOST:PORT/ACCOUNT/QUEUE"
	u, err := storeurl.Parse(address)
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, want)
	}
	path, query, _ := strings.Cut(u.Path, "?")
	path = strings.TrimSuffix(path, "/")
	if strings.HasSuffix(path, ".fifo") {
		return nil, errors.New("as on AWS, FIFO queues are not supported: use a standard queue")
	}
	parts := queuePath.FindStringSubmatch(path)
	if parts == nil {
		return nil, errors.New("its path names no queue: " + want)
	}
	prefix := parts[1]
	account := parts[2]
	if strings.HasPrefix(prefix, "queue/") { // LocalStack's queue/REGION/ is no part of its endpoint
		prefix = ""
	}
	q := &queue{url: u.Endpoint() + "/" + path, endpoint: u.Endpoint() + "/" + prefix, name: parts[3], keys: u}

	options, err := parseOptions(&url.URL{Scheme: "sqs", RawQuery: query}, u.Scheme == "https", []string{"region"})
	if err != nil {
		return nil, err
	}
	if q.tls, err = tlsConfig(options, trusted); err != nil {
		return nil, err
	}
	host := strings.ToLower(u.Host)
	if q.region, err = regionOf(host, options); err != nil {
		return nil, err
	}

	isAWS := hostOfAWS.MatchString(host)
	if isAWS {
		q.arn = "arn:" + partitionOf(q.region) + ":sqs:" + q.region + ":" + account + ":" + q.name
	}
	if u.AccessKey == "" {
		if isAWS {
			return nil, errors.New("AWS needs keys, and the store looks for none: write KEY:SECRET@ before the host")
		}
		// Emulators accept any keys, but moto and LocalStack take the service and the region from the signature.
		q.keys.AccessKey = "ozone"
		q.keys.Secret = "ozone"
	}
	return q, nil
}

// regionOf returns the region for which requests are signed.
func regionOf(host string, options url.Values) (string, error) {
	given := options.Get("region")
	if options.Has("region") && !id.MatchString(given) {
		return "", errors.New("the option region needs a name such as eu-west-1")
	}
	inHost := regionInHost.FindStringSubmatch(host)
	if inHost == nil {
		return cmp.Or(given, "us-east-1"), nil
	}
	if given != "" && given != inHost[1] {
		return "", errors.New("the option region differs from the region in the host's name: remove it")
	}
	return inHost[1], nil
}

// partitionOf returns the second part of the ARNs of a region.
func partitionOf(region string) string {
	switch {
	case strings.HasPrefix(region, "cn-"):
		return "aws-cn"
	case strings.HasPrefix(region, "us-gov-"):
		return "aws-us-gov"
	}
	return "aws"
}
