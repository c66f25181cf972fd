import type { Kind } from "../../api/kinds";
import type { KubeObject, ObjectName } from "../../api/types";

/** The object that a page is about. */
export interface Subject {
  kind: Kind;
  name: ObjectName;
  object: KubeObject;
  /** Its URL in the API. */
  path: string;
  /** The collection of its pods, if its kind has any. */
  pods?: string;
  /** Counts up when the object, its pods or its events change. */
  version: number;
}

/** Of the dialog that confirms an action. */
export interface ActionProps {
  subject: Subject;
  onClose: () => void;
}
