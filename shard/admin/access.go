package admin

// AccessStatus says what a node encrypts, and what became of those who wanted to use it.
type AccessStatus struct {
	// Encryption is off, on or required.
	Encryption string `json:"encryption"`
	// ClearClients counts the addresses that have sent requests in plaintext in the last minute,
	// unless encryption is off. ClearHosts are some of their hosts.
	ClearClients int      `json:"clear_clients" metric:"clear_clients" help:"Clients that have sent unencrypted requests in the last minute; 0 if encryption is off."`
	ClearHosts   []string `json:"clear_hosts,omitempty"`
	Logins       uint64   `json:"logins" metric:"logins_total,result=ok" help:"Logins of clients at the base port."`
	FailedLogins uint64   `json:"failed_logins" metric:"logins_total,result=failed"`
	Denials      uint64   `json:"denials" metric:"denials_total" help:"Requests that were denied because their user lacks a permission."`
}
