name: Idea
description: Suggest a feature, or an improvement to the documentation or the course.
labels: [enhancement]
body:
  - type: textarea
    id: goal
    attributes:
      label: What are you trying to do, and what is stopping you?
    validations:
      required: true
  - type: textarea
    id: proposal
    attributes:
      label: What would help?
