package mc

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/spf13/cobra"
)

// scrapeExpiry is how long a token for Prometheus is valid, as in MinIO's client.
const scrapeExpiry = 100 * 365 * 24 * time.Hour

// newPrometheusCommand returns "admin prometheus generate", which needs no request: the token is signed with the
// secret key of the alias.
func (s *session) newPrometheusCommand() *cobra.Command {
	generate := s.adminCommand("generate ALIAS [cluster|node|bucket|resource]",
		"Print the configuration of Prometheus for the metrics of a store",
		func(_ context.Context, a *adminAPI, args []string) error {
			kind := "cluster"
			if len(args) > 0 {
				kind = args[0]
			}
			address, err := url.Parse(a.URL)
			if err != nil {
				return err
			}
			claims := jwt.RegisteredClaims{Issuer: "prometheus", Subject: a.AccessKey,
				ExpiresAt: jwt.NewNumericDate(time.Now().Add(scrapeExpiry))}
			token, err := jwt.NewWithClaims(jwt.SigningMethodHS512, claims).SignedString([]byte(a.SecretKey))
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(s.out, `scrape_configs:
- job_name: ozone
  bearer_token: %s
  metrics_path: /minio/v2/metrics/%s
  scheme: %s
  static_configs:
  - targets: ['%s']
`, token, kind, address.Scheme, address.Host)
			return err
		})
	return group("prometheus", "Monitor a store with Prometheus", generate)
}
