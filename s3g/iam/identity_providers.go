package iam

import (
	"maps"
	"net/http"
	"slices"
	"strings"
)

// Limits of identity providers.
const (
	maxProviders   = 100
	maxClientIDs   = 100
	maxProviderURL = 255
)

// providerName returns the name of the identity provider with that URL, which is part of its ARN.
func providerName(address string) string {
	_, name, _ := strings.Cut(address, "://")
	host, path, _ := strings.Cut(name, "/")
	return strings.TrimSuffix(strings.ToLower(host)+"/"+path, "/")
}

// createProvider registers an OpenID Connect identity provider.
func createProvider(c *call) (fields, error) {
	address := c.Form.Get("Url")
	if _, isHTTPOrHTTPS := webPath(address); !isHTTPOrHTTPS || len(address) > maxProviderURL {
		return nil, fail(http.StatusBadRequest, "InvalidInput",
			"The URL of an identity provider begins with https:// and has no query. It can have %d bytes.",
			maxProviderURL)
	}
	provider := &Provider{
		Name: providerName(address), URL: address, Tags: c.tags(),
		ClientIDs: c.values("ClientIDList"), Thumbprints: c.values("ThumbprintList"),
	}
	if len(provider.ClientIDs) > maxClientIDs {
		return nil, limitExceeded("ClientIdsPerOpenIdConnectProvider", maxClientIDs)
	}
	if err := checkTags(provider.Tags); err != nil {
		return nil, err
	}
	err := c.dir.Update(c.ctx, func(tx *Tx) error {
		switch {
		case tx.providers[provider.Name] != nil:
			return fail(http.StatusConflict, "EntityAlreadyExists", "Provider with url %s already exists.", address)
		case len(tx.providers) == maxProviders:
			return limitExceeded("OpenIdConnectProvidersPerAccount", maxProviders)
		}
		provider.Created = tx.Now
		tx.PutProvider(provider)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return fields{{"OpenIDConnectProviderArn", provider.ARN()}, {"Tags", tagList(provider.Tags)}}, nil
}

// values returns a list parameter without the empty values that clients send for an empty list.
func (c *call) values(name string) []string {
	return slices.DeleteFunc(c.listParameter(name, ""), func(v string) bool { return v == "" })
}

func (c *call) provider(s *State) (*Provider, error) {
	arn := c.Form.Get("OpenIDConnectProviderArn")
	if p := s.Provider(arn); p != nil {
		return p, nil
	}
	return nil, fail(http.StatusNotFound, "NoSuchEntity", "OpenIDConnect Provider not found for arn %s", arn)
}

func getProvider(c *call) (fields, error) {
	p, err := c.provider(c.state)
	if err != nil {
		return nil, err
	}
	// AWS shows the URL without "https://". It allows neither HTTP nor a port, so such URLs are shown in full.
	shown := p.URL
	if strings.HasPrefix(p.URL, "https://") && !strings.Contains(p.Name, ":") {
		shown = p.Name // the URL without "https://"
	}
	return fields{
		{"Url", shown}, {"ClientIDList", p.ClientIDs}, {"ThumbprintList", p.Thumbprints}, {"CreateDate", p.Created},
		{"Tags", tagList(p.Tags)},
	}, nil
}

func listProviders(c *call) (fields, error) {
	items := list{}
	for _, name := range slices.Sorted(maps.Keys(c.state.providers)) {
		items = append(items, fields{{"Arn", c.state.providers[name].ARN()}})
	}
	return fields{{"OpenIDConnectProviderList", items}}, nil
}

func deleteProvider(c *call) (fields, error) {
	return nil, c.dir.Update(c.ctx, func(tx *Tx) error {
		// As on AWS, deleting a provider again is not an error.
		if p := tx.Provider(c.Form.Get("OpenIDConnectProviderArn")); p != nil {
			tx.delete(providerKind + p.Name)
		}
		return nil
	})
}

// changeProvider returns an operation that changes an identity provider.
func changeProvider(f func(c *call, p *Provider) error) operation {
	return func(c *call) (fields, error) {
		return nil, c.dir.Update(c.ctx, func(tx *Tx) error {
			p, err := c.provider(tx.State)
			if err != nil {
				return err
			}
			p = p.editableCopy()
			if err := f(c, p); err != nil {
				return err
			}
			tx.PutProvider(p)
			return nil
		})
	}
}

func addClientID(c *call, p *Provider) error {
	id := c.Form.Get("ClientID")
	switch {
	case id == "" || len(id) > 255:
		return invalid("ClientID must have 1 to 255 characters.")
	case slices.Contains(p.ClientIDs, id):
		return nil
	case len(p.ClientIDs) == maxClientIDs:
		return limitExceeded("ClientIdsPerOpenIdConnectProvider", maxClientIDs)
	}
	p.ClientIDs = append(p.ClientIDs, id)
	return nil
}

func removeClientID(c *call, p *Provider) error {
	p.ClientIDs = slices.DeleteFunc(p.ClientIDs, func(id string) bool { return id == c.Form.Get("ClientID") })
	return nil
}

func updateThumbprints(c *call, p *Provider) error {
	p.Thumbprints = c.values("ThumbprintList")
	return nil
}
