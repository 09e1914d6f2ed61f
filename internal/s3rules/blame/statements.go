package blame

import (
	"encoding/json"
	"strings"
)

// Statement is the Item.Kind of a statement of a policy. Its Item.Name is the effect.
const Statement = "statement"

// Statements returns the statements of a stored policy, which may be "". Their JSON does not depend on the layout.
func Statements(policy string) (items []Item) {
	var parsed struct{ Statement any }
	decoder := json.NewDecoder(strings.NewReader(policy))
	decoder.UseNumber()
	if decoder.Decode(&parsed) != nil {
		return nil
	}
	list, isList := parsed.Statement.([]any)
	if !isList {
		list = []any{parsed.Statement}
	}
	for _, statement := range list {
		text, _ := json.Marshal(statement) // it was JSON before
		items = append(items, Item{Kind: Statement, Name: Effect(string(text)), Value: string(text), IsDocument: true})
	}
	return items
}

// Effect returns "Allow" or "Deny" for the JSON of a statement.
func Effect(statement string) string {
	var parsed struct{ Effect string }
	_ = json.Unmarshal([]byte(statement), &parsed) // only valid policies are stored
	return parsed.Effect
}

// WithStatements returns a policy, which may be "", with other statements.
func WithStatements(policy string, statements []string) string {
	fields := map[string]json.RawMessage{}
	if json.Unmarshal([]byte(policy), &fields) != nil {
		fields["Version"] = json.RawMessage(`"2012-10-17"`)
	}
	fields["Statement"] = json.RawMessage("[" + strings.Join(statements, ",") + "]")
	text, _ := json.Marshal(fields) // all parts are JSON
	return string(text)
}
