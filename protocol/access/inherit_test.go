package access

import "testing"

func TestJoinPolicies(t *testing.T) {
	const statement = `{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::docs/${aws:username}"}`
	forms := []string{`{"Statement":` + statement + `}`, `{"statement":[` + statement + `]}`}
	for _, own := range forms {
		for _, inherited := range forms {
			joined, err := JoinPolicies("docs", []byte(own), []byte(inherited))
			if want := `{"Statement":[` + statement + "," + statement + `]}`; err != nil || string(joined) != want {
				t.Errorf("%s and %s give %s, %v", own, inherited, joined, err)
			}
		}
	}
	if _, err := JoinPolicies("docs", []byte(`{"Version":"2008-10-17","Statement":`+statement+`}`), []byte(forms[0])); err == nil {
		t.Error("the variable of an inherited Deny has become plain text")
	}
}
