blank_issues_enabled: true
contact_links:
  - name: Report a vulnerability
    url: https://github.com/prakashpandey/vegadb/security/advisories/new
    about: Please report security problems privately, not in an issue.
