package useradmin

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/anodekv/anode/cmd/anode/internal/statement"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wire"
)

// Line is a record in JSON. A list with a prefix that is not valid UTF-8 is in base64.
type Line struct {
	User        string   `json:"user"`
	ID          string   `json:"id"`
	Admin       bool     `json:"admin"`
	Read        []string `json:"read,omitempty"`
	ReadBase64  [][]byte `json:"read_base64,omitempty"`
	Write       []string `json:"write,omitempty"`
	WriteBase64 [][]byte `json:"write_base64,omitempty"`
	Version     uint64   `json:"version"`
	Revoked     bool     `json:"revoked"`
	// File is set for a new credential, and the keys only in lists.
	File      string `json:"file,omitempty"`
	PublicKey string `json:"public_key,omitempty"`
	PSK       string `json:"psk,omitempty"`
}

// LineOf returns the line of a record, without its keys.
func LineOf(r *perm.Record) Line {
	l := Line{User: r.Name, ID: r.ID.String(), Admin: r.Admin, Version: r.Version, Revoked: r.Revoked}
	l.Read, l.ReadBase64 = encode(r.Read)
	l.Write, l.WriteBase64 = encode(r.Write)
	return l
}

func encode(prefixes []string) (texts []string, raw [][]byte) {
	if !slices.ContainsFunc(prefixes, func(p string) bool { return !utf8.ValidString(p) }) {
		return prefixes, nil
	}
	for _, p := range prefixes {
		raw = append(raw, []byte(p))
	}
	return nil, raw
}

func decode(texts []string, raw [][]byte) []string {
	for _, p := range raw {
		texts = append(texts, string(p))
	}
	return texts
}

// WriteList writes all records with their keys, one in each line.
func WriteList(w io.Writer, t perm.Table) error {
	for _, r := range Sorted(t) {
		l := LineOf(&r)
		l.PublicKey, l.PSK = hex.EncodeToString(r.PublicKey[:]), hex.EncodeToString(r.PSK[:])
		if err := printable.JSON(w, l); err != nil {
			return err
		}
	}
	return nil
}

// ReadList reads what [WriteList] has written. Its errors never show a line, which has secrets.
func ReadList(in io.Reader) (all []perm.Record, err error) {
	lines, seen := bufio.NewScanner(parse.NewTextReader(in)), map[wire.CredentialID]int{}
	for n := 1; lines.Scan(); n++ {
		if len(bytes.TrimSpace(lines.Bytes())) == 0 {
			continue
		}
		r, err := readLine(lines.Bytes())
		if err == nil && seen[r.ID] > 0 {
			err = fmt.Errorf("credential %v is in line %d already: remove one", r.ID, seen[r.ID])
		}
		if len(all) == perm.MaxRecords {
			err = fmt.Errorf("too many credentials: the limit is %d", perm.MaxRecords)
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
		all, seen[r.ID] = append(all, r), n
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return nil, fmt.Errorf("a line of more than %d bytes is too long: %w", bufio.MaxScanTokenSize, errNoRecord)
	}
	return all, lines.Err()
}

var errNoRecord = errors.New("expected one record of 'anode user list -o json' in each line")

func readLine(text []byte) (r perm.Record, err error) {
	var l Line
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	switch err := d.Decode(&l); {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return r, fmt.Errorf("%w\nHint: the file is cut off, or was reformatted; 'jq -c .' undoes that", errNoRecord)
	case errors.As(err, new(*json.SyntaxError)), err == nil && d.InputOffset() < int64(len(bytes.TrimRight(text, " \t\r"))):
		return r, errNoRecord
	case err != nil:
		return r, fmt.Errorf("%w: %w", errNoRecord, err)
	}
	r = perm.Record{Name: l.User, Version: l.Version, Revoked: l.Revoked,
		Permissions: perm.Permissions{Admin: l.Admin, Read: decode(l.Read, l.ReadBase64), Write: decode(l.Write, l.WriteBase64)}}
	if r.ID, err = ParseID(l.ID); err != nil {
		return r, err
	}
	public, noPublic := hex.DecodeString(l.PublicKey)
	psk, noPSK := hex.DecodeString(l.PSK)
	if noPublic != nil || noPSK != nil || len(public) != len(r.PublicKey) || len(psk) != len(r.PSK) {
		return r, errors.New("public_key and psk need 64 hex digits each: use the output of 'anode user list -o json'")
	}
	r.PublicKey, r.PSK = [32]byte(public), [32]byte(psk)
	return r, r.Check()
}

// ParseID reads the ID of a credential. Its error does not show the text, which may be the secret.
func ParseID(text string) (wire.CredentialID, error) {
	id, err := strconv.ParseUint(text, 16, 64)
	if err != nil || len(text) != 16 {
		return 0, errors.New("the ID of a credential has 16 hex digits, as 'anode user list' shows them")
	}
	return wire.CredentialID(id), nil
}

// Words describes permissions.
func Words(r *perm.Permissions) string {
	if r.Admin {
		return "admin"
	}
	var parts []string
	for i, prefixes := range [][]string{r.Write, r.Read} {
		part := []string{"write", "read"}[i]
		for _, p := range prefixes {
			part += " " + statement.Quote(p)
		}
		if len(prefixes) > 0 {
			parts = append(parts, part)
		}
	}
	return cmp.Or(strings.Join(parts, "; "), "none")
}

// Rows returns a table of credentials, whose columns tabs separate.
func Rows(t perm.Table, withRevoked bool) []string {
	rows := []string{"USER\tID\tSTATE\tRIGHTS", perm.DefaultUser + "\t(client key)\tvalid\tadmin"}
	all, newest := Sorted(t), map[string]uint64{}
	for _, r := range all {
		if !r.Revoked {
			newest[r.Name] = serial(&r)
		}
	}
	for _, r := range all {
		state := "valid"
		if r.Revoked {
			state = "revoked"
		} else if serial(&r) < newest[r.Name] {
			state = "valid, old"
		}
		if withRevoked || !r.Revoked {
			rows = append(rows, printable.Sprintf("%s\t%v\t%s\t%s", r.Name, r.ID, state, Words(&r.Permissions)))
		}
	}
	return rows
}
