package iam

import "testing"

func TestSignOnSessionsEndWithTheirSettings(t *testing.T) {
	gateway := func(secret string) *Service {
		return newService(t, new(memory), Config{SessionKey: []byte("k"), SingleSignOn: SingleSignOn{ClientSecret: secret}}, nil)
	}
	s := gateway("old")
	sealed, _, err := s.sealer.seal(&token{Key: "ASIA", Kind: signOnSession, ID: "ann", Proof: s.signOnProof(), Expires: s.now().Unix() + 900})
	if err != nil {
		t.Fatal(err)
	}
	for secret, valid := range map[string]bool{"old": true, "new": false, "": false} {
		if _, _, err := gateway(secret).Authenticate(t.Context(), "ASIA", sealed, s.now()); (err == nil) != valid {
			t.Errorf("with the client secret %q: %v", secret, err)
		}
	}
}

func TestClientSecretStaysInTLS(t *testing.T) {
	p := &Provider{signOn: &SingleSignOn{ConfigURL: "https://id.example.com" + discoveryPath}}
	for endpoint, want := range map[string]bool{"http://id.example.com/token": false, "https://api.example.com/token": true} {
		if p.mayRedeemAt(endpoint) != want {
			t.Errorf("%s: want %v", endpoint, want)
		}
	}
}
