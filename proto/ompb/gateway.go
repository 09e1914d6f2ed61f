package ompb

// Title returns the name of a gateway, with its IP address if another gateway on its host could have the same port.
func (a *AnnounceGateway) Title() string {
	if a.Ip == "" {
		return a.Name
	}
	return a.Name + " at " + a.Ip
}
